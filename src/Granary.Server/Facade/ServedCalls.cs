using Granary.Server.Metrics;
using Grpc.Core;

namespace Granary.Server.Facade;

/// <summary>
/// What every gRPC call has around it: it is counted, gets etcd's words where the library has ended it, and its answer, if it is large, is sent piece by piece.
/// One step does all three, since each step of its own takes a hundredth of a small call's time.
/// </summary>
/// <param name="next">Serves the call.</param>
/// <param name="metrics">Counts it.</param>
/// <param name="slow">Logs it if it is slow.</param>
/// <param name="services">Those of the server. None belongs to one call alone, for which else a scope would be made.</param>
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
