using Granary.Grains.KeyRanges;
using Granary.Model;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Grains.Tests.KeyRanges;

public sealed class CompactionWorkerTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_wait_that_starts_after_the_last_step_lasts_until_the_space_is_reclaimed()
    {
        var store = new PausingStore();
        using var replica = new Replica(store);
        new AppliedLog(replica).Apply(new CompactionRecord(1));
        using var worker = new CompactionWorker(replica, new KeyRangeOptions(), TimeProvider.System, NullLogger<CompactionWorker>.Instance);
        await worker.StartAsync(Cancellation);
        await store.Reclaiming.Task.WaitAsync(Generous, Cancellation);

        var finished = worker.Finished(Cancellation);
        var wasEarly = finished.IsCompleted;
        store.Resumed.SetResult();
        await finished.WaitAsync(Generous, Cancellation);
        await worker.StopAsync(Cancellation);

        Assert.False(wasEarly);
    }

    private sealed class PausingStore : DelegatingStore
    {
        public TaskCompletionSource Reclaiming { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Resumed { get; } = new();

        public override void Reclaim(Family family, bool isThorough = false)
        {
            Reclaiming.TrySetResult();
            Resumed.Task.Wait(Generous);
        }
    }
}
