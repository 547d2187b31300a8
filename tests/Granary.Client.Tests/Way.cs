namespace Granary.Client.Tests;

/// <summary>The server and transport that a client uses.</summary>
public enum Way
{
    /// <summary>etcd, over gRPC.</summary>
    Etcd,

    /// <summary>Granary, over gRPC.</summary>
    Granary,

    /// <summary>The in-process Granary, from its own silo.</summary>
    InProcess,

    /// <summary>The in-process Granary, from an Orleans client that connects to its gateway.</summary>
    OrleansClient,
}
