using Grpc.Core;

namespace Granary.Hosting.GrpcTransport;

/// <summary>The context of a call that a <see cref="LeanMethod{TRequest, TResponse}"/> serves. It has what the KV service asks for; the rest is in <see cref="Request"/>.</summary>
/// <param name="http">The request.</param>
/// <param name="deadline">Null if the call may take any time.</param>
internal sealed class LeanCall(HttpContext http, CallDeadline? deadline) : ServerCallContext
{
    public HttpContext Request => http;

    protected override string MethodCore => http.Request.Path.Value!;

    protected override DateTime DeadlineCore => deadline?.Time ?? DateTime.MaxValue;

    protected override CancellationToken CancellationTokenCore { get; } = deadline?.Token ?? http.RequestAborted;

    protected override string HostCore => throw Unsupported();

    protected override string PeerCore => throw Unsupported();

    protected override Metadata RequestHeadersCore => throw Unsupported();

    protected override Metadata ResponseTrailersCore => throw Unsupported();

    protected override AuthContext AuthContextCore => throw Unsupported();

    protected override Status StatusCore { get => throw Unsupported(); set => throw Unsupported(); }

    protected override WriteOptions? WriteOptionsCore { get => throw Unsupported(); set => throw Unsupported(); }

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) => throw Unsupported();

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) =>
        responseHeaders.Count > 0 ? throw Unsupported() : deadline?.UnlessExpired(SendHeaders) ?? SendHeaders();

    private static NotSupportedException Unsupported() => new("The lean gRPC path does not support this member. Serve the method through the gRPC library, or implement the member here.");

    private Task SendHeaders()
    {
        http.Response.ContentType = CallStatus.ContentType;
        return http.Response.BodyWriter.FlushAsync().AsTask();
    }
}
