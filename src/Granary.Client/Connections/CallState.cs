using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>What the attempts of one unary call have used up and found out.</summary>
internal sealed class CallState(CallKind kind, TimeSpan timeout, TimeProvider time)
{
    private readonly long _start = time.GetTimestamp();
    private bool _mayBeApplied;
    private string? _rejection;

    public TimeSpan Timeout => timeout;

    public TimeSpan Elapsed => time.GetElapsedTime(_start);

    public TimeSpan Remaining => timeout - Elapsed;

    /// <summary>The last delay between two attempts.</summary>
    public TimeSpan Delay { get; set; }

    /// <summary>The number of rejected tokens.</summary>
    public int Renewals { get; set; }

    /// <summary>The endpoints that have responded that they are not the leader.</summary>
    public HashSet<Endpoint>? Followers { get; set; }

    public GranaryException? LastFailure { get; private set; }

    /// <summary>Whether there is time for another attempt, and it cannot apply a write twice.</summary>
    public bool CanRetry => Remaining > 2 * MinAttemptTime && !(kind == CallKind.Write && _mayBeApplied);

    // With less time left, an attempt would probably hit the deadline and leave its outcome unknown.
    private TimeSpan MinAttemptTime => timeout / 10;

    public void Record(RpcException failure, bool mayBeApplied)
    {
        _mayBeApplied |= mayBeApplied;

        // A rejected handshake points to a wrong setting. The next attempt may end in a reset or a timeout, which must not hide that.
        if (Failures.IsRejectedHandshake(failure.Status.DebugException))
        {
            _rejection = failure.Status.Detail;
        }
        else if (_rejection is not null && (Failures.IsTransportFailure(failure) || failure.StatusCode == StatusCode.DeadlineExceeded))
        {
            var (code, detail, cause) = (failure.StatusCode, failure.Status.Detail, failure.Status.DebugException);
            failure = new RpcException(new Status(code, $"{detail} An earlier attempt failed: {_rejection}", cause));
        }

        LastFailure = Failures.Exception(failure, mayHaveHappened: kind != CallKind.Read && _mayBeApplied);
    }

    /// <summary>Waits, but leaves time for one more attempt.</summary>
    public async Task Pause(TimeSpan delay, CancellationToken cancellationToken)
    {
        var ticks = Math.Clamp((Remaining - MinAttemptTime).Ticks, 0, delay.Ticks);
        await Task.Delay(TimeSpan.FromTicks(ticks), time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Failures.ThrowIfCanceled(LastFailure, cancellationToken);
    }
}
