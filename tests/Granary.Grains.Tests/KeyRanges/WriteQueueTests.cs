using Granary.Grains.KeyRanges.Batches;
using Granary.Mvcc.Auth;
using Granary.Protos;

namespace Granary.Grains.Tests.KeyRanges;

public sealed class WriteQueueTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_write_wakes_an_idle_grain_and_none_stays_queued()
    {
        const int Callers = 8;
        const int Writes = 5_000;
        var queue = new WriteQueue(Callers, 1 << 20, 1 << 10, NoMetrics.KeyRanges);
        var answer = new InvalidOperationException("answered");
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => Task.Run(
            async () =>
            {
                for (var i = 0; i < Writes; i++)
                {
                    using var write = Write(CancellationToken.None);
                    if (queue.Enqueue(write))
                    {
                        _ = Task.Run(TakeAll, Cancellation);
                    }

                    await ((Task)write.Completion).WaitAsync(TimeSpan.FromSeconds(60), Cancellation)
                        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                    Assert.True(write.Completion.IsFaulted, "a write is left");
                }
            },
            Cancellation)));

        void TakeAll()
        {
            var batch = new List<PendingWrite>();
            do
            {
                queue.TakeBatch(batch);
                batch.ForEach(write => write.Fail(answer));
                batch.Clear();
            }
            while (!queue.TryMarkIdle());
        }
    }

    [Fact]
    public async Task A_canceled_caller_does_not_wait_for_the_commit()
    {
        using var leaving = new CancellationTokenSource();
        var queue = new WriteQueue(1, 1, 1, NoMetrics.KeyRanges);
        using var write = Write(leaving.Token);
        queue.Enqueue(write);
        List<PendingWrite> batch = [];
        queue.TakeBatch(batch);
        Assert.Same(write, Assert.Single(batch));

        await leaving.CancelAsync();
        await Assert.ThrowsAsync<TaskCanceledException>(() => write.Completion);
        write.Fail(new InvalidOperationException("the log has failed later"));
        Assert.True(write.Completion.IsCanceled);
    }

    [Fact]
    public void Large_writes_neither_delay_a_small_one_by_more_than_a_batch_nor_fill_its_queue()
    {
        var queue = new WriteQueue(100, maxBytes: 3000, maxBatchBytes: 1000, NoMetrics.KeyRanges);
        Array.ForEach([1001, 1002, 1003, 1, 2], bytes => queue.Enqueue(Write(Cancellation, bytes)));
        Assert.Equal([1001], Next());
        Assert.Equal([1, 2], Next());
        queue.Enqueue(Write(Cancellation, 3));
        Assert.Equal([1002], Next());
        Assert.Equal([3], Next());
        Assert.False(queue.TryMarkIdle());
        Assert.Equal([1003], Next());

        List<int> Next()
        {
            List<PendingWrite> batch = [];
            queue.TakeBatch(batch);
            return batch.ConvertAll(static write => write.SizeBytes);
        }
    }

    [Fact]
    public async Task A_canceled_write_is_dropped_although_its_own_callback_has_not_run()
    {
        var queue = new WriteQueue(1, 1 << 20, 1 << 10, NoMetrics.KeyRanges);
        using var canceling = new CancellationTokenSource();
        using var write = Write(canceling.Token);
        queue.Enqueue(write);
        List<PendingWrite> batch = [];

        // The last callback runs first, as the one that sends the client its error does.
        canceling.Token.Register(() => queue.TakeBatch(batch));
        await canceling.CancelAsync();
        Assert.Empty(batch);
    }

    private static PendingWrite Write(CancellationToken cancellationToken, int bytes = 1) =>
        new(new PutRequest(), Caller.Server, bytes, default, NoMetrics.KeyRanges, cancellationToken);
}
