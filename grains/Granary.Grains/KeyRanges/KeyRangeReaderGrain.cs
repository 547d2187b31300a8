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
using Granary.Storage.Scans;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.KeyRanges;

/// <summary>Reads from this silo's replica.</summary>
/// <remarks>
/// The first step of a range runs in the grain's turn, from the caches only. If it needs the disk, it starts again on a scan thread, where
/// it does not wait for long scans. Further steps need a slot, and also run on a scan thread.
/// </remarks>
[StatelessWorker(-1, removeIdleWorkers: false), Reentrant, GrainDirectory(KeyedGrainDirectory.OfThisSilo)]
internal sealed class KeyRangeReaderGrain(Replica replica, ScanSlots slots, KeyRangeMetrics metrics) : Grain, IKeyRangeReaderGrain
{
    // Small, because the first step runs on the thread pool, and a scan can be canceled only between steps.
    private const int EntriesPerStep = 256;

    // The memory that a key takes in addition to its bytes.
    private const int KeyOverheadBytes = 56;

    // The entries of one stream chunk that are scanned within the grain's turn.
    private const int EntriesPerTurn = 4096;

    public async ValueTask<RangeResponse> Range(
        RangeRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        using var span = GrainTrace.StartWork("evaluate", GrainTrace.Caller());
        using var view = replica.View();
        EtcdException.ThrowIf(RequestAccess.Check(view, caller, request));
        var first = await FirstStep.Run(
            () => new RangeEvaluation(request, view), EntriesPerStep, IsPast(request, view.Revision), cancellationToken);
        using var evaluation = first.Evaluation;
        var response = first.IsComplete
            ? evaluation.Response()
            : await Scan(() => Finish(evaluation, reservation, cancellationToken), cancellationToken);
        metrics.CountRange(start);
        return response;
    }

    public async ValueTask<RangeChunk> ReadChunk(
        RangeRequest request, Caller caller, ByteString from, int maxKeyValues, CancellationToken cancellationToken)
    {
        using var view = replica.View();
        EtcdException.ThrowIf(RequestAccess.Check(view, caller, request));
        var first = await FirstStep.Run(
            () => new ChunkEvaluation(view, request, from, maxKeyValues),
            EntriesPerTurn,
            IsPast(request, view.Revision),
            cancellationToken);
        using var evaluation = first.Evaluation;
        return first.IsComplete ? evaluation.Chunk() : await Scan(() => Finish(evaluation, cancellationToken), cancellationToken);
    }

    public ValueTask<TxnResponse> Txn(
        TxnRequest request, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWork("evaluate", GrainTrace.Caller());
        return IsShort(request) ? new(Evaluate()) : new(Scan(Evaluate, cancellationToken));

        TxnResponse Evaluate()
        {
            using var view = replica.View();
            EtcdException.ThrowIf(RequestAccess.Check(view, caller, request));
            var response = new BatchEvaluation(view) { OnRead = reservation?.NewCounter() }.Txn(request, cancellationToken);
            metrics.Txns.Add(1);
            reservation?.EndReading();
            return response;
        }
    }

    public ValueTask<IReadOnlyList<ByteString>> AttachedKeys(
        long lease, Caller caller, ResponseReservation? reservation, CancellationToken cancellationToken) =>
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
                    reservation?.Reserve(bytes);
                    keys.Add(key);
                }

                reservation?.EndReading();
                return (IReadOnlyList<ByteString>)keys;
            },
            cancellationToken));

    private static RangeResponse Finish(RangeEvaluation evaluation, ResponseReservation? reservation, CancellationToken cancellationToken)
    {
        do
        {
            cancellationToken.ThrowIfCancellationRequested();

            // A page that is going to be large is admitted early, so that little of it is read twice.
            reservation?.Reserve(Math.Max(evaluation.Bytes, evaluation.LargePageBytes is null ? 0 : ResponseReservation.SmallBytes + 1));
            if (reservation is { IsTaken: true, EncodedKeyValues: { } keyValues })
            {
                evaluation.WriteTo(keyValues);
            }
        }
        while (!evaluation.Step(EntriesPerStep));

        reservation?.Reserve(evaluation.Bytes);
        reservation?.EndReading();
        return evaluation.Response();
    }

    private static RangeChunk Finish(ChunkEvaluation evaluation, CancellationToken cancellationToken)
    {
        do
        {
            cancellationToken.ThrowIfCancellationRequested();
        }
        while (!evaluation.Step(EntriesPerStep));

        return evaluation.Chunk();
    }

    private static bool IsPast(RangeRequest request, long revision) => request.Revision > 0 && request.Revision < revision;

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
            return await ScanThreads.Ranges.Run(scan, cancellationToken);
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
