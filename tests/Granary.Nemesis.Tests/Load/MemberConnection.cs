using Grpc.Core;
using Grpc.Net.Client;

namespace Granary.Nemesis.Tests.Load;

/// <summary>The clients' connections to one member, in every protocol.</summary>
internal sealed class MemberConnection(string endpoint, string url, Authority? trusted, Func<int?>? readRate = null) : IDisposable
{
    /// <summary>Identifies the member in the history.</summary>
    public string Endpoint => endpoint;

    public GrpcChannel Channel { get; } = Channels.WithoutBackoff(url, trusted, readRate);

    public HttpClient Http { get; } = Channels.Http(url, trusted);

    /// <summary>Returns other connections to the same member, which the caller disposes of.</summary>
    /// <param name="limitedRate">Returns how many bytes per second their gRPC channel reads at present; null for no limit.</param>
    public MemberConnection OpenAnother(Func<int?>? limitedRate = null) => new(endpoint, url, trusted, limitedRate);

    public CallInvoker InvokerOf(Protocol protocol) => protocol == Protocol.Json ? new JsonInvoker(Http) : Channel.CreateCallInvoker();

    public void Dispose()
    {
        Channel.Dispose();
        Http.Dispose();
    }
}

internal enum Protocol
{
    Grpc,
    Json,

    /// <summary><c>/kv</c> where possible, and gRPC otherwise.</summary>
    PlainKeys,
}

/// <summary>A client's number, and how it makes its calls.</summary>
internal sealed record Caller(int Number, Protocol Protocol = Protocol.Grpc, bool RequiresLeader = false);
