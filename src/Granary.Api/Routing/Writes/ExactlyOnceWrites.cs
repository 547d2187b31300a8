using Granary.Api.Calls;
using Granary.Grains.KeyRanges;
using Granary.Grains.Replication;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>Sends a write to the leader until it has taken effect once, also across leader changes and lost messages.</summary>
/// <remarks>
/// Each attempt has its own origin. The next attempt starts only when this member's replica shows that the previous one can never be
/// applied. <see cref="WritesInFlight"/> explains how. Until then its response still counts, which is the only outcome of a write that
/// changes nothing.
/// </remarks>
/// <param name="fence">Asks a leader never to append the caller's origin. Returns an index after any record with that origin.</param>
internal sealed class ExactlyOnceWrites(
    ILeadership leadership, LeaderConnection connection, LeaderCalls calls, Replica replica, Func<Leader, Caller, ValueTask<long>> fence)
{
    private long _rebuilt;
    private long _fenced;

    public ExactlyOnceWrites(ILeadership leadership, LeaderConnection connection, LeaderCalls calls, Replica replica, GrainRouter router)
        : this(leadership, connection, calls, replica, (leader, caller) => router.Keyspace(leader).Fence(caller))
    {
    }

    /// <summary>The number of writes whose response was lost, and was rebuilt from the log.</summary>
    public long RebuiltCount => Interlocked.Read(ref _rebuilt);

    /// <summary>The number of writes that their leader has fenced, and that were then sent again.</summary>
    public long FencedCount => Interlocked.Read(ref _fenced);

    /// <exception cref="EtcdException">The write was rejected, or its outcome is unknown.</exception>
    public async ValueTask<(T Response, Leader Leader)> Write<T>(LeaderWrite<T> write, Caller caller, RequestDeadline deadline)
    {
        var lossTimeout = new LossTimeout(calls.CheckInterval);
        while (true)
        {
            var leader = await leadership.WaitForLeader(deadline.Token);
            var origin = leadership.LogsOrigins ? replica.InFlight.Begin(leader.Term) : null;
            try
            {
                var attempt = Send(write, leader, caller, origin, deadline, out var call);
                if (leader.IsLocal && !write.IsLong)
                {
                    // This member's own writes complete or fail by themselves when it loses leadership.
                    await ((Task)call).ConfigureAwait(LeaderCalls.WithoutThrowing);
                }
                else if (await IsOverdue(attempt, write.IsLong, lossTimeout, deadline))
                {
                    lossTimeout = lossTimeout.After(call);
                }

                if (calls.IsInDoubt(call, leader) && await FindInLog(attempt, deadline.Token) is { } applied)
                {
                    return (await WriteResponses.Rebuild(write, applied, deadline), leader);
                }

                return (await call, leader);
            }
            catch (RetryException retry)
            {
                var token = deadline.Token;
                await (retry.Reason == RetryReason.NoMemory ? deadline.WaitForMemory(write.Reservation!) : calls.Pause(leader, token));
            }
            finally
            {
                replica.InFlight.End(origin);
            }
        }
    }

    private Attempt Send<T>(
        LeaderWrite<T> write, Leader leader, Caller caller, WriteOrigin? origin, RequestDeadline deadline, out Task<T> call)
    {
        deadline.Token.ThrowIfCancellationRequested();
        deadline.HasSentWrite = true;

        // The tag ends with the request context of the calling method.
        if (leader.IsLocal)
        {
            ForwardedWrites.Untag();
        }
        else
        {
            ForwardedWrites.Tag(origin);
        }

        // Without an origin there is no second attempt, so a closed connection is no reason to stop waiting.
        var over = origin is null && !leader.IsLocal ? leader.TermEnded : connection.TokenOf(leader);
        call = write.Send(leader, origin is null ? caller : caller with { Origin = origin }).AsTask();
        return new Attempt(leader, origin, call, over);
    }

    // Waits for the response, the origin in the replica, the end of the term or a closed connection. Returns true if it has instead
    // waited too long on a suspect connection.
    private async Task<bool> IsOverdue(Attempt attempt, bool isLong, LossTimeout lossTimeout, RequestDeadline deadline)
    {
        var (leader, origin, call, over) = attempt;
        for (var waited = calls.CheckInterval; ; waited += calls.CheckInterval)
        {
            using (isLong && leadership.IsLeaderAlive ? deadline.Pause() : default)
            {
                await calls.WaitForCheck(call, over);
            }

            if (call.IsCompleted || over.IsCancellationRequested || (!leader.IsLocal && IsApplied(origin)))
            {
                return false;
            }

            deadline.Token.ThrowIfCancellationRequested();
            if (waited >= (origin is null ? LossTimeout.WithoutRetry * lossTimeout.Value : lossTimeout.Value)
                && connection.MayHaveLost(leader, waited))
            {
                return true;
            }
        }
    }

    private bool IsApplied(WriteOrigin? origin) => origin is not null && replica.InFlight.OutcomeOf(origin, out _) == WriteOutcome.Applied;

    // Returns null if the response has arrived after all. Asks for a retry if the term has ended without the write, or if the leader has
    // fenced it before it was appended.
    private async Task<AppliedWrite?> FindInLog(Attempt attempt, CancellationToken cancellationToken)
    {
        var (sentTo, origin, call, _) = attempt;
        if (origin is null)
        {
            // Only a local rejection is certain. Another member's may be that of a copy which Orleans resent.
            var failure = call.Exception?.InnerException as EtcdException ?? UnknownOutcome();
            throw failure.Error == EtcdError.LeaderChanged && sentTo.IsLocal ? new RetryException(RetryReason.LeaderUnavailable) : failure;
        }

        using var span = GrainTrace.StartWait("wait for outcome");
        Task<long>? fenceIndex = null;
        while (!LeaderCalls.HasOutcome(call, sentTo))
        {
            var leader = leadership.Leader;

            // This is read before the outcome, which therefore reflects every record up to the fence.
            var isFenced = fenceIndex is { IsCompletedSuccessfully: true } && replica.State.AppliedIndex >= await fenceIndex;
            switch (replica.InFlight.OutcomeOf(origin, out var applied))
            {
                case WriteOutcome.Applied:
                    Interlocked.Increment(ref _rebuilt);
                    return applied;
                case WriteOutcome.Dropped:
                    throw new RetryException(RetryReason.LeaderUnavailable);
                case WriteOutcome.Pending when isFenced:
                    Interlocked.Increment(ref _fenced);
                    throw new RetryException(RetryReason.LeaderUnavailable);
                case WriteOutcome.Pending when leadership.HasFailed:
                case WriteOutcome.Unknown:
                    throw UnknownOutcome();
            }

            if (fenceIndex is null or { IsFaulted: true } && ReferenceEquals(leader, sentTo) && leadership.IsLeaderAlive)
            {
                fenceIndex = calls.Attempt(leader, leader => fence(leader, Caller.Server with { Origin = origin }), cancellationToken);
            }

            await calls.Pause(leader, cancellationToken);
        }

        return null;
    }

    private static EtcdException UnknownOutcome() => new(EtcdError.Timeout, outcomeUnknown: true);

    /// <param name="Origin">Identifies the attempt in the log; null on a single server, and below cluster version 3.</param>
    /// <param name="Over">Canceled when the response can no longer be expected.</param>
    private readonly record struct Attempt(Leader Leader, WriteOrigin? Origin, Task Call, CancellationToken Over);
}
