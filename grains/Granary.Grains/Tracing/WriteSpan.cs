using System.Diagnostics;
using Granary.Mvcc.Errors;

namespace Granary.Grains.Tracing;

/// <summary>The span of a write on the leader, from its arrival until its outcome is known. It outlives a caller that cancels, so it shows whether the write took effect.</summary>
/// <remarks>Callers, the grain and cancellation callbacks all end such spans, so it never changes <see cref="Activity.Current"/>.</remarks>
internal sealed class WriteSpan : IDisposable
{
    private readonly Activity _span;
    private readonly CancellationToken _cancellationToken;
    private readonly long _start = Stopwatch.GetTimestamp();
    private readonly Lock _gate = new();

    private WriteSpan(Activity span, CancellationToken cancellationToken) => (_span, _cancellationToken) = (span, cancellationToken);

    public enum Outcome
    {
        /// <summary>It was executed.</summary>
        Committed,

        /// <summary>It failed, and changed nothing.</summary>
        Rejected,

        /// <summary>It was canceled before it reached the log.</summary>
        Dropped,

        /// <summary>It changed nothing, and the server retries it in another span.</summary>
        Retried,

        /// <summary>The log failed. A later leader may still commit it.</summary>
        Unknown,
    }

    public ActivityContext Context => _span.Context;

    /// <summary>Starts the span, or returns null if the current request is not sampled.</summary>
    public static WriteSpan? Start(GrainId grain, CancellationToken cancellationToken)
    {
        var caller = GrainTrace.Caller();
        if (caller == default)
        {
            return null;
        }

        var current = Activity.Current;
        var span = GrainTrace.StartWork("write", caller)?.SetTag("granary.grain", grain.ToString());
        Activity.Current = current;
        return span is null ? null : new WriteSpan(span, cancellationToken);
    }

    public void LeftQueue() => _span.SetTag("granary.queue.wait_ms", Stopwatch.GetElapsedTime(_start).TotalMilliseconds);

    public void InBatch(int writes, int conflicts) => _span.SetTag("granary.batch.writes", writes).SetTag("granary.batch.conflicts", conflicts);

    /// <summary>Ends the span. Only the first outcome counts.</summary>
    public void End(Outcome outcome)
    {
        lock (_gate)
        {
            if (_span.IsStopped)
            {
                return;
            }

            _span.SetTag("granary.write.outcome", outcome.ToString().ToLowerInvariant())
                .SetTag("granary.write.canceled", _cancellationToken.IsCancellationRequested)
                .SetStatus(outcome == Outcome.Unknown ? ActivityStatusCode.Error : ActivityStatusCode.Unset);
            var current = Activity.Current;
            _span.Stop();
            Activity.Current = current;
        }
    }

    /// <summary>Ends the span of a write that may have reached the log.</summary>
    public void Fail(Exception exception) => End(exception is EtcdException { OutcomeUnknown: false } ? Outcome.Rejected : Outcome.Unknown);

    /// <summary>Ends the span of a write that has not reached the log.</summary>
    public void Dispose() => End(_cancellationToken.IsCancellationRequested ? Outcome.Dropped : Outcome.Rejected);
}
