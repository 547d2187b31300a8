using System.Diagnostics;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Grains.KeyRanges.Reads;

/// <summary>
/// Reads single keys from this silo's replica on the caller's thread, because a call to <see cref="IKeyRangeReaderGrain"/> would take as long as the rest of
/// the request.
/// </summary>
public sealed class KeyReads(Replica replica, KeyRangeMetrics metrics)
{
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
}
