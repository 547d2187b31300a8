using Granary.Mvcc.Auth;
using Grpc.Core;

namespace Granary.Server.InCluster;

/// <summary>A service call from a grain or service in this process. It needs no authentication and uses no network.</summary>
internal sealed class InClusterCall(string method, Caller caller, DateTime deadline, CancellationToken cancellationToken) : ServerCallContext, IDisposable
{
    private static readonly AuthContext NoConnection = new(null, []);

    // As the client by gRPC asks for: a watch ends when its server has lost the others.
    private static readonly Metadata Headers = new() { { "hasleader", "true" } };

    private List<IDisposable>? _held;
    private Metadata? _trailers;

    /// <summary>On whose behalf it is made.</summary>
    public Caller Caller => caller;

    protected override string MethodCore => method;

    protected override string HostCore => "in-cluster";

    protected override string PeerCore => "in-cluster";

    protected override DateTime DeadlineCore => deadline;

    protected override Metadata RequestHeadersCore => Headers;

    protected override CancellationToken CancellationTokenCore => cancellationToken;

    protected override Metadata ResponseTrailersCore => _trailers ??= [];

    protected override Status StatusCore { get; set; }

    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override AuthContext AuthContextCore => NoConnection;

    /// <summary>Disposes of an object when the caller has received its response or has canceled.</summary>
    public void HoldUntilEnd(IDisposable held) => (_held ??= []).Add(held);

    public void Dispose() => _held?.ForEach(static held => held.Dispose());

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException("In-cluster calls do not support context propagation; pass the cancellation token instead.");

    // The caller learns the outcome from the response, so headers are not needed.
    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;
}
