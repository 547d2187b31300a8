using System.Diagnostics;
using Google.Protobuf;
using Granary.Grains.KeyRanges.Reads;
using Granary.Grains.Placement;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.KeyRanges;

/// <summary>Reads from this silo's replica. A short read runs in the grain's turn; a long one continues outside it, in steps.</summary>
[StatelessWorker, Reentrant, GrainDirectory(KeyedGrainDirectory.OfThisSilo)]
internal sealed class KeyRangeReaderGrain(Replica replica, ScanSlots slots, KeyRangeMetrics metrics) : Grain, IKeyRangeReaderGrain
{
    private const int EntriesPerStep = 256;

    // The memory that a key takes in addition to its bytes.
    private const int KeyOverheadBytes = 56;

    // The entries of one stream chunk that are scanned within the grain's turn.
    private const int EntriesPerTurn = 4096;

    public ValueTask<RangeResponse?> Range(RangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        using var span = GrainTrace.StartWork("evaluate", GrainTrace.Caller());
        var view = replica.View();
        RangeEvaluation? evaluation = null;
        var goesOn = false;
        try
        {
            EtcdException.ThrowIf(RequestAccess.Check(view, caller, request));
            evaluation = new RangeEvaluation(request, view);
            if (evaluation.Step(EntriesPerStep))
            {
                metrics.CountRange(start);
                return new(evaluation.Response());
            }

            goesOn = true;
        }
        finally
        {
            if (!goesOn)
            {
                evaluation?.Dispose();
                view.Dispose();
            }
        }

        return new(ContinueScan(view, evaluation, reservation, start, cancellationToken));
    }

    public ValueTask<RangeChunk> ReadChunk(RangeRequest request, Caller caller, ByteString from, int maxKeyValues, CancellationToken cancellationToken)
    {
        var view = replica.View();
        ChunkEvaluation? evaluation = null;
        var goesOn = false;
        try
        {
            EtcdException.ThrowIf(RequestAccess.Check(view, caller, request));
            evaluation = new ChunkEvaluation(view, request, from, maxKeyValues);
            if (evaluation.Step(EntriesPerTurn))
            {
                return new(evaluation.Chunk());
            }

            goesOn = true;
        }
        finally
        {
            if (!goesOn)
            {
                (evaluation as IDisposable ?? view).Dispose();
            }
        }

        return new(ContinueScan(evaluation, cancellationToken));
    }

    public ValueTask<TxnResponse?> Txn(TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWork("evaluate", GrainTrace.Caller());
        return IsShort(request) ? new(Evaluate()) : new(Scan(Evaluate, cancellationToken));

        TxnResponse? Evaluate()
        {
            try
            {
                using var view = replica.View();
                EtcdException.ThrowIf(RequestAccess.Check(view, caller, request));
                var response = new BatchEvaluation(view) { OnRead = reservation?.NewCounter() }.Txn(request, cancellationToken);
                metrics.Txns.Add(1);
                reservation?.EndReading();
                return response;
            }
            catch (BudgetExhaustedException)
            {
                return null;
            }
        }
    }

    public ValueTask<IReadOnlyList<ByteString>?> AttachedKeys(long lease, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
        new(Scan(
            () =>
            {
                using var view = replica.View();
                EtcdException.ThrowIf(Access.Of(view.Auth, caller).ReadAttached(view, lease));
                var keys = new List<ByteString>();
                var bytes = 0L;
                foreach (var key in view.Attached(lease, cancellationToken))
                {
                    bytes += key.Length + KeyOverheadBytes;
                    if (reservation?.TryGrowTo(bytes) is false)
                    {
                        return null;
                    }

                    keys.Add(key);
                }

                reservation?.EndReading();
                return (IReadOnlyList<ByteString>?)keys;
            },
            cancellationToken));

    private async Task<RangeResponse?> ContinueScan(
        ReplicaView view, RangeEvaluation evaluation, ResponseReservation? reservation, long start, CancellationToken cancellationToken)
    {
        using (view)
        using (evaluation)
        {
            return await Scan(
                () =>
                {
                    do
                    {
                        cancellationToken.ThrowIfCancellationRequested();
                        if ((evaluation.LargePageBytes is { } expected && reservation?.TryTake(expected) is false)
                            || reservation?.TryGrowTo(evaluation.Bytes) is false)
                        {
                            return null;
                        }

                        if (reservation is { IsTaken: true, EncodedKeyValues: { } keyValues })
                        {
                            evaluation.WriteTo(keyValues);
                        }
                    }
                    while (!evaluation.Step(EntriesPerStep));

                    reservation?.GrowTo(evaluation.Bytes);
                    reservation?.EndReading();
                    metrics.CountRange(start);
                    return evaluation.Response();
                },
                cancellationToken);
        }
    }

    private async Task<RangeChunk> ContinueScan(ChunkEvaluation evaluation, CancellationToken cancellationToken)
    {
        using (evaluation)
        {
            return await Scan(
                () =>
                {
                    do
                    {
                        cancellationToken.ThrowIfCancellationRequested();
                    }
                    while (!evaluation.Step(EntriesPerStep));

                    return evaluation.Chunk();
                },
                cancellationToken);
        }
    }

    // Even a range with a limit may scan all its keys, to sort or count them.
    private static bool IsShort(TxnRequest request) =>
        request.Compare.All(static compare => compare.RangeEnd.IsEmpty)
        && request.Success.Concat(request.Failure).All(static op => op.RequestRange.RangeEnd.IsEmpty);

    private async Task<T> Scan<T>(Func<T> scan, CancellationToken cancellationToken)
    {
        metrics.ActiveScans.Add(1);
        try
        {
            using var slot = await slots.Take(cancellationToken);
            return await Task.Run(scan, cancellationToken);
        }
        catch (OperationCanceledException)
        {
            metrics.AbandonedScans.Add(1);
            throw;
        }
        finally
        {
            metrics.ActiveScans.Add(-1);
        }
    }
}
