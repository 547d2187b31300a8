using System.Diagnostics.CodeAnalysis;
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
    ILeadership leadership, LeaderConnection connection, LeaderResponses responses, Replica replica, ApiOptions options,
    Func<Leader, Caller, ValueTask<long>> fence)
{
    // Doubling would make a write wait for minutes while a leader loses most of its responses.
    private const double WaitGrowth = 1.25;

    private readonly TimeSpan _timeout = options.WriteTimeout;
    private readonly TimeProvider _time = options.Time;
    private long _rebuilt;
    private long _fenced;

    public ExactlyOnceWrites(
        ILeadership leadership, LeaderConnection connection, LeaderResponses responses, Replica replica, ApiOptions options,
        GrainRouter router)
        : this(leadership, connection, responses, replica, options, (leader, caller) => router.Keyspace(leader).Fence(caller))
    {
    }

    /// <summary>The number of writes whose response was lost, and was rebuilt from the log.</summary>
    public long RebuiltCount => Interlocked.Read(ref _rebuilt);

    /// <summary>The number of writes that their leader has fenced, and that were then sent again.</summary>
    public long FencedCount => Interlocked.Read(ref _fenced);

    /// <summary>Makes a write take effect once, also across leader changes.</summary>
    /// <exception cref="EtcdException">The write was rejected, or its outcome is unknown.</exception>
    public async ValueTask<(T Response, Leader Leader)> Write<T>(ILeaderWrite<T> write, Caller caller, CancellationToken cancellationToken)
    {
        var minWait = responses.CheckInterval;
        var firstFailure = default(FirstFailure);
        Task? overdue = null;
        while (true)
        {
            var leader = await leadership.WaitForLeader(cancellationToken);
            var sentAt = _time.GetTimestamp();
            var origin = leadership.LogsOrigins ? replica.InFlight.Begin(leader.Term) : null;
            Task<T>? call = null;
            try
            {
                // Without an origin there is no second attempt, so a lost write fails after the whole timeout.
                var attempt = new LeaderResponses.WriteAttempt(origin, origin is null ? _timeout : minWait, overdue);
                var over = origin is null ? leader.TermEnded : connection.TokenOf(leader);
                call = Send(leader, caller, origin, write).AsTask();
                return (await responses.Wait(leader, new ValueTask<T>(call), attempt, over), leader);
            }
            catch (EtcdException exception) when (origin is not null && LeaderResponses.MayBeLeaderChange(exception, leader))
            {
                var waited = _time.GetElapsedTime(sentAt);
                if (waited >= minWait && connection.MayHaveLost(leader, minWait))
                {
                    // The write may only be slow, so its next attempt gets more time.
                    minWait *= WaitGrowth;
                    overdue = overdue is null || call is null ? call : Task.WhenAny(overdue, call);
                    firstFailure = leadership.IsLeaderAlive ? default : firstFailure;
                }

                // Retries within a term share one timeout. A call that has used it up gets only the time for an election.
                var timeout = waited < _timeout ? _timeout - firstFailure.Elapsed(leader, _time) : _timeout / 4;
                if (await FindInLog(leader, origin, call, timeout, cancellationToken) is { } applied)
                {
                    return (await WriteResponses.Rebuild(write, applied, cancellationToken), leader);
                }

                if (HasOutcome(call, leader))
                {
                    return (await call, leader);
                }
            }
            catch (EtcdException exception) when (exception.Error == EtcdError.LeaderChanged && leader.IsLocal)
            {
                if (firstFailure.Elapsed(leader, _time) >= _timeout)
                {
                    throw;
                }

                // Only a local rejection is certain. Another member's may be that of a copy which Orleans resent.
                await responses.Pause(leader, cancellationToken);
            }
            finally
            {
                if (origin is not null)
                {
                    replica.InFlight.End(origin);
                }
            }
        }
    }

    // Whether the leader has responded with the write's result, or has rejected it definitively.
    private static bool HasOutcome([NotNullWhen(true)] Task? call, Leader leader) =>
        call is { IsCompletedSuccessfully: true }
        || (call?.Exception?.InnerException is EtcdException rejection && !LeaderResponses.MayBeLeaderChange(rejection, leader));

    private static ValueTask<T> Send<T>(Leader leader, Caller caller, WriteOrigin? origin, ILeaderWrite<T> write)
    {
        // The tag ends with the request context of the calling method.
        if (leader.IsLocal)
        {
            ForwardedWrites.Untag();
        }
        else
        {
            ForwardedWrites.Tag(origin);
        }

        return write.Send(leader, origin is null ? caller : caller with { Origin = origin });
    }

    // Returns null if the response has arrived after all, or if the write must be sent again: its term has ended without it, or its leader
    // has fenced it before it was appended.
    private async Task<AppliedWrite?> FindInLog(
        Leader sentTo, WriteOrigin origin, Task? call, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWait("wait for outcome");
        var start = _time.GetTimestamp();
        Task<long>? fenceIndex = null;
        while (!HasOutcome(call, sentTo))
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
                    return null;
                case WriteOutcome.Pending when isFenced:
                    Interlocked.Increment(ref _fenced);
                    return null;
                case WriteOutcome.Pending when _time.GetElapsedTime(start) < timeout:
                    break;
                default:
                    throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
            }

            var needsFence = fenceIndex is null || fenceIndex.Exception is not null;
            if (needsFence && ReferenceEquals(leader, sentTo) && leadership.IsLeaderAlive)
            {
                fenceIndex = responses.CallIdempotent(leader, leader => fence(leader, Caller.Server with { Origin = origin })).AsTask();
            }

            await responses.Pause(leader, cancellationToken);
        }

        return null;
    }

    /// <summary>When a write first failed in the term of its latest attempt.</summary>
    private struct FirstFailure
    {
        private long _term;
        private long _at;

        /// <summary>Records a failure under a leader, and returns the time since the first one in that term.</summary>
        public TimeSpan Elapsed(Leader leader, TimeProvider time)
        {
            if (_term != leader.Term)
            {
                _term = leader.Term;
                _at = time.GetTimestamp();
            }

            return time.GetElapsedTime(_at);
        }
    }
}
