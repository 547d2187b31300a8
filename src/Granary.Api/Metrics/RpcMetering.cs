using System.Diagnostics;
using Grpc.Core;

namespace Granary.Api.Metrics;

/// <summary>Counts a gRPC call when it begins and, by its status, when it ends.</summary>
internal readonly struct RpcMetering
{
    private readonly RpcMetrics _metrics;
    private readonly RpcMethodMetrics? _method;
    private readonly long _start;

    private RpcMetering(RpcMetrics metrics, RpcMethodMetrics? method) => (_metrics, _method, _start) = (metrics, method, Stopwatch.GetTimestamp());

    public static RpcMetering Begin(RpcMetrics metrics, HttpContext context)
    {
        var method = metrics.Find(context.Request.Path.Value!);
        if (method is not null)
        {
            method.CountStarted();
            metrics.CountClient(method, context.Request.Headers["client-api-version"] is [{ } version] ? version : "unknown");
            if (method.IsStream)
            {
                context.Features.Set(method);
            }
        }

        return new RpcMetering(metrics, method);
    }

    public void End(StatusCode code, SlowRequests slow, HttpContext context)
    {
        if (_method is not null)
        {
            slow.Check(_method, _metrics.CountEnd(_method, code, _start), code, context);
        }
    }
}
