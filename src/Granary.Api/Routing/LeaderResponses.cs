using Granary.Grains.Replication;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Outcomes;
using Orleans.Runtime;

namespace Granary.Api.Routing;

/// <summary>Waits for the responses of the leader's grains, and distinguishes a lost response from a slow one.</summary>
/// <remarks>
/// A slow call, such as a large deletion, may continue for as long as its leader remains the leader and its log makes progress.
/// A response counts as lost only if the write is already in this member's replica, or if <see cref="LeaderConnection"/> has seen a recent
/// failure.
/// </remarks>
internal sealed class LeaderResponses(
    ILeadership leadership, LeaderConnection connection, Replica replica, ApiOptions options, LogProbe? log = null)
{
    private const int ChecksPerTimeout = 10;

    // The leader responds on its connections in turn, and more than one of them may be half-open.
    private const int CopiesPerCheck = 3;

    // Like a plain await, it continues in the caller's context. A simulation relies on that to stay on one thread.
    private const ConfigureAwaitOptions WithoutThrowing =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>The time between two checks of a call that waits.</summary>
    public TimeSpan CheckInterval { get; } = options.WriteTimeout / ChecksPerTimeout;

    /// <summary>Whether a call may have failed only because its leader is gone or unreachable.</summary>
    public static bool MayBeLeaderChange(EtcdException exception, Leader leader) =>
        exception.OutcomeUnknown || exception.Error == EtcdError.LeaderChanged || (exception.Error == EtcdError.Stopped && !leader.IsLocal);

    /// <summary>Makes an idempotent call on one leader, and waits for the first response.</summary>
    /// <exception cref="EtcdException">The call was rejected, or no response is to be expected.</exception>
    public ValueTask<T> CallIdempotent<T>(Leader leader, Func<Leader, ValueTask<T>> call)
    {
        var over = connection.TokenOf(leader);
        return Wait(leader, Hedge(leader, call, over), write: null, over);
    }

    /// <summary>Makes an idempotent call, and repeats it while its response may have been lost. The first response counts.</summary>
    /// <param name="over">Ends the repetitions, but not the wait.</param>
    public ValueTask<T> Hedge<T>(Leader leader, Func<Leader, ValueTask<T>> call, CancellationToken over) =>
        leader.IsLocal ? call(leader) : HedgeRemote(leader, call, over);

    /// <summary>Waits for the response to a call.</summary>
    /// <param name="write">Set for a write, which cannot simply be repeated.</param>
    /// <param name="over">Canceled when the term is over or a connection to the leader closes.</param>
    /// <exception cref="EtcdException">The call was rejected, or its outcome is unknown because no response is to be expected.</exception>
    public ValueTask<T> Wait<T>(Leader leader, ValueTask<T> call, WriteAttempt? write, CancellationToken over)
    {
        if (call.IsCompletedSuccessfully)
        {
            return call;
        }

        // This member's own writes complete or fail by themselves when it loses leadership.
        return leader.IsLocal
            ? Await(leader, call.AsTask(), write: null, CancellationToken.None)
            : Await(leader, call.AsTask(), write, over);
    }

    /// <summary>Waits briefly before a retry. A change of the leader, or progress in following it, ends the wait early.</summary>
    public async Task Pause(Leader seen, CancellationToken cancellationToken)
    {
        var changed = leadership.Changed(seen, cancellationToken);
        await changed.WaitAsync(RetryInterval, options.Time, cancellationToken).ConfigureAwait(WithoutThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    private static EtcdException UnknownOutcome() => new(EtcdError.Timeout, outcomeUnknown: true);

    private async ValueTask<T> HedgeRemote<T>(Leader leader, Func<Leader, ValueTask<T>> call, CancellationToken over)
    {
        var response = call(leader).AsTask();
        var sentAt = options.Time.GetTimestamp();
        while (!await Completes(response, over) && !over.IsCancellationRequested)
        {
            if (connection.MayHaveLost(leader, options.Time.GetElapsedTime(sentAt)))
            {
                sentAt = options.Time.GetTimestamp();
                var copies = Enumerable.Range(0, CopiesPerCheck).Select(_ => call(leader).AsTask());
                response = Task.WhenAny([response, .. copies]).Unwrap();
            }
        }

        return await response;
    }

    private async ValueTask<T> Await<T>(Leader leader, Task<T> call, WriteAttempt? write, CancellationToken over)
    {
        for (var checks = 1; !await Completes(call, over); checks++)
        {
            var isLeaderGone = checks % ChecksPerTimeout == 0 && !(ReferenceEquals(leadership.Leader, leader) && leadership.IsLeaderAlive);
            var isLost = write is { } attempt && IsLost(leader, attempt, checks * CheckInterval);
            if (over.IsCancellationRequested || isLeaderGone || isLost || (checks >= ChecksPerTimeout && log?.IsStalled(leader) is true))
            {
                throw UnknownOutcome();
            }
        }

        try
        {
            return await call;
        }
        catch (TimeoutException)
        {
            throw UnknownOutcome();
        }
        catch (OrleansException) when (!leader.IsLocal)
        {
            leadership.ReportUnreachable(leader);
            throw UnknownOutcome();
        }
    }

    private bool IsLost(Leader leader, WriteAttempt write, TimeSpan waited) =>
        (write.Origin is { } origin && replica.InFlight.OutcomeOf(origin, out _) == WriteOutcome.Applied)
        || (waited >= write.Wait && connection.MayHaveLost(leader, waited));

    // Waits until the next check is due.
    private async ValueTask<bool> Completes(Task call, CancellationToken over)
    {
        await call.WaitAsync(CheckInterval, options.Time, over).ConfigureAwait(WithoutThrowing);
        return call.IsCompleted;
    }

    /// <param name="Origin">Identifies the attempt in the log; null below cluster version 3.</param>
    /// <param name="MinWait">How long it may take before it counts as lost although it is not in the log.</param>
    /// <param name="Overdue">Completes when an earlier attempt that counted as lost receives a late response.</param>
    public readonly record struct WriteAttempt(WriteOrigin? Origin, TimeSpan MinWait, Task? Overdue)
    {
        private const int SlowLeaderFactor = 4;

        public TimeSpan Wait => Overdue is { IsCompleted: true } ? SlowLeaderFactor * MinWait : MinWait;
    }
}
