using System.Runtime;
using Granary.Api.Metrics;
using Granary.Grains.KeyRanges;

namespace Granary.Hosting.Lifetime;

/// <inheritdoc/>
internal sealed class ServerHeap(ResponseBudget responses, RpcMetrics calls) : IServerHeap
{
    public long AllocatedBytes => GC.GetTotalAllocatedBytes();

    public long CommittedBytes => GC.GetGCMemoryInfo().TotalCommittedBytes;

    public bool HasWaitingClients => responses.Bytes > 0 || calls.HasShortCallsInProgress;

    public void Release()
    {
        responses.Chunks.Clear();
        GCSettings.LargeObjectHeapCompactionMode = GCLargeObjectHeapCompactionMode.CompactOnce;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }
}
