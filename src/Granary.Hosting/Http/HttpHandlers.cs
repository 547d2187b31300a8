namespace Granary.Hosting.Http;

/// <summary>The handlers to which <see cref="HttpDispatcher"/> dispatches. That of a disabled part is null.</summary>
internal sealed record HttpHandlers(
    RequestDelegate Grpc, RequestDelegate Metrics, RequestDelegate? Gateway, RequestDelegate? PlainKeys, RequestDelegate? Console,
    RequestDelegate? OrleansClusterId = null);
