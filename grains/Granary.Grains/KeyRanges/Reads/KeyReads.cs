using System.Diagnostics;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Scans;

namespace Granary.Grains.KeyRanges.Reads;

/// <summary>
/// Reads single keys and small txns from this silo's replica on the caller's thread, because a call to <see cref="IKeyRangeReaderGrain"/>
/// would take as long as the rest of the request.
/// </summary>
public sealed class KeyReads(Replica replica, KeyRangeMetrics metrics)
{
    private const int EntriesOfSmallRange = 256;

    /// <param name="request">A request for one key, already validated.</param>
    /// <param name="caller">The caller that makes the request.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <exception cref="EtcdException">The caller may not read the key, or the revision is compacted or in the future.</exception>
    public RangeResponse Range(RangeRequest request, Caller caller, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        using var span = GrainTrace.StartWork("evaluate", GrainTrace.Caller());
        using var view = replica.View();
        EtcdException.ThrowIf(RequestAccess.Check(view, caller, request));
        var response = RangeEvaluation.Run(request, view, cancellationToken);
        metrics.CountRange(start);
        return response;
    }

    /// <summary>Reads a txn of keys and short pages at the current revision. Returns null if it is large, or not cached.</summary>
    /// <param name="request">A read-only txn, already validated.</param>
    /// <param name="caller">The caller that makes the request.</param>
    /// <exception cref="EtcdException">The caller may not read a key.</exception>
    public TxnResponse? TrySmallTxn(TxnRequest request, Caller caller)
    {
        if (request.Compare.Count > 0 || !request.Success.All(static op => MayBeSmall(op.RequestRange)))
        {
            return null;
        }

        using var span = GrainTrace.StartWork("evaluate", GrainTrace.Caller());
        using var view = replica.View();
        EtcdException.ThrowIf(RequestAccess.Check(view, caller, request));
        try
        {
            using var scope = new ReadScope(ReadMode.CachedOnly);
            var response = new TxnResponse { Header = new ResponseHeader { Revision = view.Revision }, Succeeded = true };
            response.Responses.Capacity = request.Success.Count;
            var bytes = 0L;
            foreach (var op in request.Success)
            {
                using var evaluation = new RangeEvaluation(op.RequestRange, view);
                if (!evaluation.Step(EntriesOfSmallRange) || (bytes += evaluation.Bytes) > ResponseReservation.SmallBytes)
                {
                    return null;
                }

                response.Responses.Add(new ResponseOp { ResponseRange = evaluation.Response() });
            }

            metrics.Txns.Add(1);
            return response;
        }
        catch (ColdReadException)
        {
            return null;
        }
    }

    private static bool MayBeSmall(RangeRequest range) =>
        range.Revision == 0 && (range.RangeEnd.IsEmpty || range is { OmitCount: true, Limit: > 0 and < EntriesOfSmallRange });
}
