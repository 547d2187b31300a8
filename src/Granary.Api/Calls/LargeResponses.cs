using Granary.Grains.KeyRanges;
using Granary.Grains.Responses;
using Granary.Grains.Watches;

namespace Granary.Api.Calls;

/// <summary>Paces a response that holds a reservation, and ends its call if it stalls while others wait for that memory.</summary>
internal sealed partial class LargeResponses(ResponseBudget budget, WatchBudget watches, TimeProvider time, ILogger<LargeResponses> logger)
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    /// <summary>Starts that, until the result is disposed of. That also releases the reservation.</summary>
    /// <param name="onEnd">Learns whether the call was evicted.</param>
    public Sending Begin(CallContext call, Action<bool>? onEnd = null)
    {
        var stall = new Stall(Stall.ResponseSeconds);
        var sender = watches.Flushes.StartSending();
        (call as IPacedCall)?.Pace(watches.Flushes, stall);
        var isOver = false;
        var timer = time.CreateTimer(_ => Check(), state: null, CheckInterval, CheckInterval);
        return new Sending(stall, End);

        // The lock keeps a late check from aborting another call, which reuses the transport's context.
        void Check()
        {
            lock (stall)
            {
                if (!isOver && budget.IsContended && stall.Check() is not null)
                {
                    LogEvicted(logger, call.Method, call.Peer, Stall.ResponseSeconds);
                    (call as IPacedCall)?.Abort();
                }
            }
        }

        void End()
        {
            lock (stall)
            {
                isOver = true;
            }

            timer.Dispose();
            sender.Dispose();
            call.Reservation?.Dispose();
            onEnd?.Invoke(stall.Evicted.Exception is not null);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Ended {Method} of {Peer}, which has stalled for {Seconds} s while other responses waited for --answer-memory-bytes.")]
    private static partial void LogEvicted(ILogger logger, string method, string peer, int seconds);

    public sealed record Sending(Stall Stall, Action End) : IDisposable
    {
        public void Dispose() => End();
    }
}
