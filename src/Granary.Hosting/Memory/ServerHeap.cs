using System.Runtime;
using Granary.Api.Metrics;
using Granary.Grains.KeyRanges;
using Granary.Hosting.NamedStores;

namespace Granary.Hosting.Memory;

/// <inheritdoc/>
internal sealed class ServerHeap(ResponseBudget responses, RpcMetrics defaultStore, NamedStoreSet namedStores) : IServerHeap
{
    public long AllocatedBytes => GC.GetTotalAllocatedBytes();

    public long CommittedBytes => GC.GetGCMemoryInfo().TotalCommittedBytes;

    public bool HasWaitingClients =>
        responses.Bytes > 0 || namedStores.Calls.Prepend(defaultStore).Any(static calls => calls.HasShortCallsInProgress);

    public void Release()
    {
        responses.Chunks.Clear();
        GCSettings.LargeObjectHeapCompactionMode = GCLargeObjectHeapCompactionMode.CompactOnce;
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
    }
}
