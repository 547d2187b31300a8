using System.Diagnostics;
using Granary.Grains.Tracing;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Grains.KeyRanges;

/// <summary>Reads single keys from this silo's replica, on the caller's thread: to call <see cref="IKeyRangeReaderGrain"/> would take as long as all the rest.</summary>
public sealed class KeyReads(Replica replica, KeyRangeMetrics metrics)
{
    /// <param name="request">A range of one key, checked before.</param>
    /// <param name="caller">Who asks.</param>
    /// <param name="cancellationToken">Of the call.</param>
    /// <exception cref="EtcdException">The caller may not read it, or not at this revision.</exception>
    public RangeResponse Range(RangeRequest request, Caller caller, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        using var span = GrainTrace.StartWork("evaluate", GrainTrace.Caller());
        using var view = replica.View();
        EtcdException.ThrowIf(AccessRules.Check(view, caller, request));
        var response = RangeEvaluation.Run(request, view, cancellationToken);
        metrics.CountRange(start);
        return response;
    }
}
