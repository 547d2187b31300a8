using Granary.Orleans.Client;

namespace Granary.Orleans.Server.Relay;

/// <summary>What a relayed request asks for. The values are a wire format between releases.</summary>
internal enum RelayOperation
{
    /// <summary>Asks whether the replica serves, and reports that the sender's does not.</summary>
    Probe = 0,

    /// <summary>The same, from an instance that is stopping, and whose grains still have to save.</summary>
    ProbeWhileStopping = 1,
    Call = 2,
    Open = 3,
    Read = 4,
    Close = 5,
}

/// <summary>A probe, or an operation of <see cref="ICallGrains"/>. Its alias and field IDs are a wire format between releases.</summary>
/// <param name="Operation">What the sender asks for.</param>
/// <param name="Sender">The sender's silo.</param>
/// <param name="Call">The request of a call, or of a stream that is being opened.</param>
/// <param name="Timeout">The timeout of a call.</param>
/// <param name="Stream">The key of a stream.</param>
[GenerateSerializer, Immutable, Alias("granary.relay.request")]
internal sealed record RelayRequest(
    [property: Id(0)] RelayOperation Operation,
    [property: Id(1)] SiloAddress Sender,
    [property: Id(2)] StoreRequest? Call = null,
    [property: Id(3)] TimeSpan Timeout = default,
    [property: Id(4)] Guid Stream = default);
