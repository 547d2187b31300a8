namespace Granary.Server.Tests.Pipeline;

/// <summary>The ways in which a call can enter the request pipeline.</summary>
public enum Adapter
{
    LeanGrpc,
    GrpcLibrary,
    Json,
    WebSocket,
    InProcess,
}
