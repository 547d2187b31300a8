using System.Diagnostics;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.Reads;
using Granary.Grains.Tracing;
using Granary.Grains.Usage;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Scans;
using Granary.Storage.Usage;
using KeyValue = Granary.Client.KeyValue;

namespace Granary.Hosting.InProcess;

/// <summary>Serves the application's cached reads from one view of the replica, on the calling thread and without a request.</summary>
/// <remarks>
/// A member of a cluster must pass its read barrier first, which takes a request. It can serve a revision that such a request has returned.
/// A read in a sampled trace is left to a request too, so that the trace has its spans.
/// </remarks>
internal sealed class LocalReads(Replica replica, KeyReads keys, ILeadership leadership, KeyRangeMetrics metrics, RequestSamples samples)
    : ILocalReads
{
    public TxnResponse? TryRead(TxnRequest request)
    {
        if (leadership.IsCluster || GrainTrace.IsSampled || keys.TrySmallTxn(request, Caller.Server) is not { } response)
        {
            return null;
        }

        Sample(Bytes.Of(request.Success[^1].RequestRange.Key), request.Success.Count);
        return response;
    }

    public int TryGet(ReadOnlySpan<Bytes> wanted, long revision, Span<KeyValue?> found)
    {
        if ((revision == 0 && leadership.IsCluster) || GrainTrace.IsSampled)
        {
            return 0;
        }

        using var view = replica.View();
        revision = revision == 0 ? view.Revision : revision;
        if (revision > view.Revision || revision < view.CompactedRevision)
        {
            return 0;
        }

        var count = 0;
        try
        {
            using var scope = new ReadScope(ReadMode.CachedOnly);
            for (var bytes = 0L; count < wanted.Length && bytes < ResponseReservation.SmallBytes; count++)
            {
                found[count] = KeyValue.OfOrNull(view.Find(wanted[count].Wrapped, revision));
                bytes += found[count]?.Value.Length ?? 0;
            }
        }
        catch (ColdReadException)
        {
            // A request reads that key, on a thread that may wait for the disk.
        }

        if (count > 0)
        {
            metrics.CountKeyReads(count);
            Sample(wanted[0], count);
        }

        return count;
    }

    private void Sample(Bytes key, int count) => samples.Count(
        Stopwatch.GetTimestamp(),
        (key, count),
        static read => new RequestSample(SampledVersion.Shorten(read.key.Span), IsWrite: false, read.count, null, InProcessCalls.Peer));
}
