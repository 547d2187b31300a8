using Granary.Api.Calls;
using Granary.Platform;
using Grpc.Core;

namespace Granary.Api.Metrics;

/// <summary>Logs unary calls that exceed --warning-unary-request-duration, and ranges that exceed --warning-apply-duration, as etcd does.</summary>
internal sealed partial class SlowRequests(ApiOptions options, ILogger<SlowRequests> logger)
{
    private readonly MessageThrottle _throttle = new(TimeProvider.System);
    private readonly TimeSpan _lowerThreshold = TimeSpan.FromTicks(Math.Min(options.WarningApplyDuration.Ticks, options.WarningUnaryRequestDuration.Ticks));

    public void Check(RpcMethodMetrics method, TimeSpan duration, StatusCode code, CallContext call)
    {
        if (duration <= _lowerThreshold || method.WaitsByDesign)
        {
            return;
        }

        // The runtime compiles a method's code during its first calls, which an embedding application makes in every start.
        if (call.TrustedCaller is not null && method.IsAmongFirstCalls(duration))
        {
            return;
        }

        var threshold = method.Method == "Range" ? _lowerThreshold : options.WarningUnaryRequestDuration;
        if (duration > threshold && _throttle.TryPass(out var suppressed))
        {
            LogSlow(logger, method.Service, method.Method, call.RemoteEndPoint?.ToString() ?? "a local client", duration.TotalMilliseconds, threshold.TotalMilliseconds, code, suppressed);
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "request took too long: /{Service}/{Method} from {Remote} took {Milliseconds:0.###} ms, expected at most {Expected:0.###} ms, status {Code}{Suppressed}")]
    private static partial void LogSlow(ILogger logger, string service, string method, string remote, double milliseconds, double expected, StatusCode code, string suppressed);
}
