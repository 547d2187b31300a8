using System.Diagnostics.Metrics;
using Google.Protobuf;
using Granary.Grains.KeyRanges.Batches;
using Granary.Grains.Usage;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Writes to a range on this silo. Each write waits, with its own cancellation token and trace context, in a queue shared with the range's grain, and is
/// completed from there. A grain call per write would cost as much as evaluating it. An idle grain is woken.
/// </summary>
internal sealed class LocalRangeWriter(
    IKeyRangeGrain grain, IKeyspaceGrain keyspace, Func<IMessage, LocalRangeWriter?> soleWriterOf, WriteQueue queue, Replica replica,
    ICommitLog log, ForwardedWrites forwarded, KeyRangeMetrics metrics) : IRangeWriter
{
    // A range's successor commits a write sooner than a latch does, but may be retired first too.
    private const int MaxSuccessors = 2;

    private readonly GrainId _grainId = grain.GetGrainId();
    private volatile Action? _wakeActivation;

    public WriteQueue Queue => queue;

    public RangeActivity Activity { get; } = new();

    /// <summary>Registers a faster way than a grain call to wake the activation, until <see cref="Detach"/>.</summary>
    public void Attach(Action wake) => _wakeActivation = wake;

    public ValueTask<PutResponse> Put(PutRequest request, Caller caller, CancellationToken cancellationToken) =>
        Write<PutResponse>(request, caller, request.Key.Length + request.Value.Length, cancellationToken);

    public ValueTask<DeleteRangeResponse> DeleteRange(
        DeleteRangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        Write<DeleteRangeResponse>(request, caller, request.Key.Length + request.RangeEnd.Length, cancellationToken, reservation: reservation);

    public ValueTask<TxnResponse> Txn(
        TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        Write<TxnResponse>(request, caller, request.CalculateSize(), cancellationToken, metrics.Txns, reservation);

    public ValueTask<LeaseGrantResponse> Grant(LeaseGrantRequest request, Caller caller, CancellationToken cancellationToken) =>
        Write<LeaseGrantResponse>(request, caller, request.CalculateSize(), cancellationToken);

    public ValueTask<LeaseRevokeResponse> Revoke(LeaseRevokeRequest request, Caller caller, CancellationToken cancellationToken) =>
        Write<LeaseRevokeResponse>(request, caller, request.CalculateSize(), cancellationToken);

    /// <summary>Leaves the queued writes to the grain's next activation.</summary>
    public void Detach()
    {
        // The order matters: a caller that still wakes the old activation has already enqueued its write.
        _wakeActivation = null;
        if (!queue.TryMarkIdle())
        {
            _ = Wake();
        }
    }

    private async ValueTask<T> Write<T>(
        IMessage request, Caller caller, int sizeBytes, CancellationToken cancellationToken, Counter<long>? completed = null,
        ResponseReservation? reservation = null, int successors = 0)
        where T : class, IMessage
    {
        forwarded.RejectDuplicate();
        await log.Admit(request, cancellationToken);
        ReplacedVersions.Preload(replica, request);
        using var write = new PendingWrite(request, caller, sizeBytes, _grainId, metrics, cancellationToken, reservation);
        metrics.ActiveCalls.Add(1);
        try
        {
            if (queue.Enqueue(write))
            {
                _ = Wake();
            }

            var response = await write.Completion;
            completed?.Add(1);
            return (T)response;
        }
        catch (RetryException retry) when (retry.Reason != RetryReason.NoMemory)
        {
            metrics.Rerouted.Add(1);

            // The call has passed the check for duplicates, and would now fail it.
            ForwardedWrites.Untag();
            if (retry.Reason == RetryReason.RangesChanged && successors < MaxSuccessors && soleWriterOf(request) is { } successor)
            {
                return await successor.Write<T>(request, caller, sizeBytes, cancellationToken, completed, reservation, successors + 1);
            }

            return (T)await PassOn(request, caller, reservation, cancellationToken);
        }
        finally
        {
            metrics.ActiveCalls.Add(-1);
        }
    }

    // The keyspace grain orders the write with further splits and merges, so they cannot starve it.
    private async Task<IMessage> PassOn(
        IMessage request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        return request switch
        {
            PutRequest put => await keyspace.Put(put, caller, cancellationToken),
            DeleteRangeRequest delete => await keyspace.DeleteRange(delete, caller, reservation, cancellationToken),
            TxnRequest txn => await keyspace.Txn(txn, caller, reservation, cancellationToken),
            LeaseGrantRequest grant => await keyspace.Grant(grant, caller, cancellationToken),
            _ => await keyspace.Revoke((LeaseRevokeRequest)request, caller, cancellationToken),
        };
    }

    private async Task Wake()
    {
        try
        {
            if (_wakeActivation is { } wake)
            {
                wake();
            }
            else
            {
                await grain.Wake().ConfigureAwait(false);
            }
        }
        catch (Exception exception)
        {
            // No grain will take the writes, because this silo is stopping or has no capacity for the grain. They are not written.
            queue.FailAll(exception);
        }
    }
}
