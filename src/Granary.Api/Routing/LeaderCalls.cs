using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.Replication;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Api.Routing;

/// <summary>
/// Makes the calls that need the leader: it finds the leader, confirms leadership for linearizable reads, and times out if the leader does not respond.
/// A server with its own log is always the leader, so nothing here waits.
/// </summary>
internal sealed class LeaderCalls(
    ILeadership leadership, LeaderConnection connection, LeaderResponses responses, Replica replica, GrainRouter router,
    ReadBarrier barrier, LocalMember member, ApiOptions options)
{
    // Doubling would make a write wait for minutes while a leader loses most of its responses.
    private const double WaitGrowth = 1.25;

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(20);

    private readonly TimeSpan _timeout = options.WriteTimeout;
    private long _rebuilt;
    private long _fenced;

    /// <summary>The number of writes whose response was lost, and was rebuilt from the log.</summary>
    public long RebuiltCount => Interlocked.Read(ref _rebuilt);

    /// <summary>The number of writes that their leader has fenced, and that were then sent again.</summary>
    public long FencedCount => Interlocked.Read(ref _fenced);

    /// <summary>Returns once local reads are linearizable: they reflect every response that was sent before this call.</summary>
    /// <exception cref="EtcdException">Leadership could not be confirmed in time.</exception>
    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) =>
        leadership.IsCluster ? barrier.Pass(cancellationToken) : default;

    /// <summary>
    /// Makes a write with <see cref="Once"/>. It then waits until this member has the write's revision, so that the next local read sees
    /// it, and completes the response header. If the grain returns null, nothing was written, and this method returns null too.
    /// </summary>
    public async Task<T> Write<T>(
        Caller caller, Func<Leader, Caller, ValueTask<T>> write, Func<AppliedWrite, T> rebuild, Func<T, ResponseHeader> header,
        ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        var (response, leader) = await Once(caller, write, rebuild, reservation, cancellationToken);
        if (response is not null)
        {
            if (!leader.IsOwn)
            {
                if (reservation is not null && response is IMessage forwarded)
                {
                    await WriteResponses.Charge(forwarded, reservation, cancellationToken);
                }

                var revision = header(response).Revision;
                await WaitLocally(token => leadership.WaitForRevision(revision, token), cancellationToken);
            }

            member.Complete(header(response));
        }

        return response;
    }

    /// <summary>Makes a write that has no revision, and waits until this member has applied the log index that it returns.</summary>
    public async Task WriteRecord(Caller caller, Func<Leader, Caller, ValueTask<long>> write, CancellationToken cancellationToken)
    {
        var (index, leader) = await Once(caller, write, static applied => applied.Index, reservation: null, cancellationToken);
        if (!leader.IsOwn)
        {
            await WaitLocally(token => leadership.WaitForApplied(index, token), cancellationToken);
        }
    }

    /// <summary>Makes a write take effect once, also across leader changes. <see cref="WritesInFlight"/> explains how.</summary>
    /// <param name="write">Calls the leader's grain with the given caller, which carries the write's origin.</param>
    /// <param name="rebuild">Builds the response if the write is found in the log after its leader has failed.</param>
    /// <param name="reservation">The reservation for a rebuilt response that may be large.</param>
    /// <exception cref="EtcdException">The write was rejected, or its outcome is unknown.</exception>
    public async ValueTask<(T Response, Leader Leader)> Once<T>(
        Caller caller, Func<Leader, Caller, ValueTask<T>> write, Func<AppliedWrite, T> rebuild, ResponseReservation? reservation,
        CancellationToken cancellationToken)
    {
        var minWait = responses.CheckInterval;
        for ((long Term, long At) failed = default; ;)
        {
            var leader = await leadership.WaitForLeader(cancellationToken);
            var sentAt = options.Time.GetTimestamp();
            var origin = leadership.LogsOrigins ? replica.InFlight.Begin(leader.Term) : null;
            try
            {
                // A forwarded call gets an ID, by which the leader detects a duplicate. It ends with this method's request context.
                ForwardedCalls.Mark(!leader.IsOwn);
                var (sender, over) = origin is null ? (caller, leader.Over) : (caller with { Origin = origin }, connection.TokenOf(leader));

                // Without an origin there is no second attempt, so a lost write fails after the whole timeout.
                var attempt = new LeaderResponses.WriteAttempt(origin, origin is null ? _timeout : minWait);
                return (await responses.Wait(leader, write(leader, sender), attempt, over), leader);
            }
            catch (EtcdException exception) when (origin is not null && MayBeLeaderChange(exception, leader))
            {
                if (options.Time.GetElapsedTime(sentAt) >= minWait && connection.MayHaveLost(leader, minWait) && leadership.IsLeaderAlive)
                {
                    // The write may only be slow, so its next attempt gets more time.
                    minWait *= WaitGrowth;
                    failed = default;
                }

                // Retries within a term share one timeout. A call that has used it up gets only the time for an election.
                var timeout = IsInTime(sentAt) ? _timeout - SinceFirstFailure() : _timeout / 4;
                if (await FindInLog(leader, origin, timeout, cancellationToken) is { } applied)
                {
                    return (await WriteResponses.Rebuild(rebuild, applied, reservation, cancellationToken), leader);
                }
            }
            catch (EtcdException exception) when (exception.Error == EtcdError.LeaderChanged && leader.IsOwn
                && SinceFirstFailure() < _timeout)
            {
                // Only a local rejection is certain. Another member's may be that of a copy which Orleans resent.
                await Pause(leader, cancellationToken);
            }
            finally
            {
                if (origin is not null)
                {
                    replica.InFlight.End(origin);
                }
            }

            TimeSpan SinceFirstFailure()
            {
                failed = failed.Term == leader.Term ? failed : (leader.Term, options.Time.GetTimestamp());
                return options.Time.GetElapsedTime(failed.At);
            }
        }
    }

    /// <summary>Makes an idempotent call on the leader. If its term ends meanwhile, the call is retried on the next leader.</summary>
    /// <exception cref="EtcdException">The call was rejected, or no leader was available in time.</exception>
    public async Task<T> WithRetries<T>(Func<Leader, ValueTask<T>> call, CancellationToken cancellationToken)
    {
        ForwardedCalls.Mark(isForwarded: false);
        var start = options.Time.GetTimestamp();
        while (true)
        {
            var leader = await leadership.WaitForLeader(cancellationToken);
            try
            {
                return await CallIdempotent(leader, call);
            }
            catch (EtcdException exception) when (MayBeLeaderChange(exception, leader) && IsInTime(start))
            {
                await Pause(leader, cancellationToken);
            }
        }
    }

    private static bool MayBeLeaderChange(EtcdException exception, Leader leader) =>
        exception.OutcomeUnknown || exception.Error == EtcdError.LeaderChanged || (exception.Error == EtcdError.Stopped && !leader.IsOwn);

    // Returns null if the write must be sent again: its term has ended without it, or its leader has fenced it before it was appended.
    private async Task<AppliedWrite?> FindInLog(Leader sentTo, WriteOrigin origin, TimeSpan timeout, CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWait("wait for outcome");
        var start = options.Time.GetTimestamp();
        for (Task<long>? fence = null; ;)
        {
            var leader = leadership.Leader;
            var isFenced = fence is { IsCompletedSuccessfully: true } && replica.State.AppliedIndex >= await fence;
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
                case WriteOutcome.Pending when options.Time.GetElapsedTime(start) < timeout:
                    break;
                default:
                    throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
            }

            if (fence is null or { Exception: not null } && ReferenceEquals(leader, sentTo) && leadership.IsLeaderAlive)
            {
                fence = CallIdempotent(leader, leader => router.Keyspace(leader).Fence(Caller.Server with { Origin = origin })).AsTask();
            }

            await Pause(leader, cancellationToken);
        }
    }

    private bool IsInTime(long start) => options.Time.GetElapsedTime(start) < _timeout;

    private async Task Pause(Leader seen, CancellationToken cancellationToken)
    {
        await leadership.Changed(seen, cancellationToken).WaitAsync(RetryInterval, options.Time, cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    private ValueTask<T> CallIdempotent<T>(Leader leader, Func<Leader, ValueTask<T>> call)
    {
        var over = connection.TokenOf(leader);
        return responses.Wait(leader, responses.Hedge(leader, call, over), write: null, over);
    }

    // A timeout means that this member is lagging or out of disk space. The write has still taken effect.
    private async ValueTask WaitLocally(Func<CancellationToken, ValueTask> wait, CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWait("wait for local apply");
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(_timeout);
        try
        {
            await wait(deadline.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
        }
    }
}
