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
/// A server with its own log is always the leader.
/// </summary>
internal sealed class LeaderCalls(
    ILeadership leadership, LeaderConnection connection, LeaderResponses responses, Replica replica, GrainRouter router,
    ReadBarrier barrier, LocalMember member, ApiOptions options)
{
    private readonly TimeSpan _timeout = options.WriteTimeout;
    private readonly ExactlyOnceWrites _writes =
        new(leadership, connection, responses, replica, options, fence: (leader, caller) => router.Keyspace(leader).Fence(caller));

    /// <inheritdoc cref="ExactlyOnceWrites.RebuiltCount"/>
    public long RebuiltCount => _writes.RebuiltCount;

    /// <inheritdoc cref="ExactlyOnceWrites.FencedCount"/>
    public long FencedCount => _writes.FencedCount;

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

    /// <inheritdoc cref="ExactlyOnceWrites.Write"/>
    public ValueTask<(T Response, Leader Leader)> Once<T>(
        Caller caller, Func<Leader, Caller, ValueTask<T>> write, Func<AppliedWrite, T> rebuild, ResponseReservation? reservation,
        CancellationToken cancellationToken) =>
        _writes.Write(caller, write, rebuild, reservation, cancellationToken);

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
                return await responses.CallIdempotent(leader, call);
            }
            catch (EtcdException exception) when (LeaderResponses.MayBeLeaderChange(exception, leader) && IsInTime(start))
            {
                await responses.Pause(leader, cancellationToken);
            }
        }
    }

    private bool IsInTime(long start) => options.Time.GetElapsedTime(start) < _timeout;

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
