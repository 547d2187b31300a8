using Granary.Api.Metrics;
using Grpc.Core;

namespace Granary.Hosting.GrpcTransport;

/// <summary>
/// The middleware around every gRPC call: it counts the call, translates the library's statuses to etcd's, and sends a large response in chunks. One middleware
/// does all three, because each separate one would add 1% to the duration of a small call.
/// </summary>
/// <param name="next">Serves the call.</param>
/// <param name="metrics">Counts it.</param>
/// <param name="slow">Logs it if it is slow.</param>
/// <param name="services">The server's services. None is scoped to a call, so this avoids creating a scope.</param>
internal sealed class ServedCalls(RequestDelegate next, RpcMetrics metrics, SlowRequests slow, IServiceProvider services)
{
    public async Task Invoke(HttpContext context)
    {
        context.RequestServices = services;
        var metering = RpcMetering.Begin(metrics, context);
        StatusCode? code = null;
        try
        {
            await next(context);
            code = LibraryStatuses.Translate(CallStatus.PlaceIn(context));
        }
        finally
        {
            metering.End(code ?? (context.RequestAborted.IsCancellationRequested ? StatusCode.Cancelled : StatusCode.Unknown), slow, context);
        }

        if (context.Features.Get<HeldBody>() is { } body)
        {
            await body.Send(context);
        }
    }
}
