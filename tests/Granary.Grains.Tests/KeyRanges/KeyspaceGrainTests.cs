using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.Tests.Cluster;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Grains.Tests.KeyRanges;

/// <summary>Calls from a follower to the leader's keyspace grain.</summary>
public sealed class KeyspaceGrainTests
{
    private static readonly TimeSpan LongLatch = TimeSpan.FromDays(1);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_write_that_is_canceled_before_it_has_its_ranges_is_never_written()
    {
        await using var silos = await TwoSilos.Start();
        silos.Log.Stall();
        var first = silos.Put("first", Cancellation);
        await silos.Log.Stalled.WaitAsync(TwoSilos.Timeout, Cancellation);

        var put = PutOf("latched");
        using var deadline = new CancellationTokenSource();
        await CancelWhileLatching(silos, Keyspace(silos).Put(put, Caller.Server, deadline.Token).AsTask(), deadline, latches: 1);

        silos.Log.Resume();
        await first;
        await silos.Put("last", Cancellation);
        Assert.Equal(["first", "last"], await silos.Keys());
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(3, true)]
    public async Task A_write_follows_its_retired_range_with_its_token_and_finally_takes_a_latch(int splits, bool takesLatch)
    {
        await using var silos = await TwoSilos.Start();
        var range = silos.Range;
        var held = await Latch(silos, range);
        using var queued = new InstrumentSum(silos.Leader.GetRequiredService<KeyRangeMetrics>().Queued);
        using var rerouted = new InstrumentSum(silos.Leader.GetRequiredService<KeyRangeMetrics>().Rerouted);
        using var deadline = new CancellationTokenSource();
        var put = silos.Put("a", deadline.Token);
        for (var split = 0; split < splits; split++)
        {
            await AwaitQueued(split);
            var (successor, _) = await Split(silos, $"{(char)('m' - split)}");
            var next = await Latch(silos, successor);
            await range.Release(held);
            (range, held) = (successor, next);
        }

        await (takesLatch ? Task.CompletedTask : AwaitQueued(splits));
        await CancelWhileLatching(silos, put, deadline, latches: 1 + splits + (takesLatch ? 1 : 0));

        await range.Release(held);
        await silos.Put("b", Cancellation);
        Assert.Equal(["b"], await silos.Keys());

        Task AwaitQueued(int reroutes) => TwoSilos.WaitUntil("the put is queued", () => rerouted.Value == reroutes && queued.Value == 1);
    }

    [Fact]
    public async Task A_latch_whose_writes_are_canceled_does_not_block_a_range_to_wait_for_the_next()
    {
        await using var silos = await TwoSilos.Start(options: new KeyRangeOptions { LatchLifetime = LongLatch });
        var (first, second) = await Split(silos);
        var held = await Task.WhenAll(Latch(silos, first), Latch(silos, second));
        using var deadline = new CancellationTokenSource();
        var deleting = DeleteAll(silos, deadline.Token);
        await CancelWhileLatching(silos, deleting, deadline, latches: 3);

        await first.Release(held[0]);
        var put = Put(first, "a");

        await put.WaitAsync(TwoSilos.Timeout, Cancellation);
        Assert.Equal(["a"], await silos.Keys());
        await second.Release(held[1]);
    }

    [Fact]
    public async Task A_write_across_ranges_waits_for_their_batches_concurrently()
    {
        await using var silos = await TwoSilos.Start(options: new KeyRangeOptions { LatchLifetime = LongLatch });
        var (first, second) = await Split(silos);
        using var queued = new InstrumentSum(silos.Leader.GetRequiredService<KeyRangeMetrics>().Queued);
        silos.Log.Stall();
        Task[] inFlight = [Put(first, "a"), Put(second, "n")];
        await TwoSilos.WaitUntil("both batches wait for the log", () => silos.Log.Appends == 2);
        var deleting = DeleteAll(silos, Cancellation);
        await AwaitCalls(silos, nameof(IKeyRangeGrain.Latch), 2);
        Task[] later = [Put(first, "b"), Put(second, "o")];
        await TwoSilos.WaitUntil("the later puts are queued", () => queued.Value == 2);

        silos.Log.Resume();

        await Task.WhenAll([.. inFlight, deleting, .. later]).WaitAsync(TwoSilos.Timeout, Cancellation);
        Assert.Equal(["b", "o"], await silos.Keys());
    }

    [Fact]
    public async Task An_expired_latch_is_retried_with_twice_the_lifetime()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        var options = new KeyRangeOptions();
        await using var silos = await TwoSilos.Start(leaderTime: time, options: options);
        var latches = silos.Leader.GetRequiredService<LatchTable>();
        var (slow, idle) = await Split(silos);
        var held = await Latch(silos, slow);
        var deleting = DeleteAll(silos, Cancellation);
        await AwaitCalls(silos, nameof(IKeyRangeGrain.Latch), 3);
        var next = Latch(silos, slow);
        await AwaitCalls(silos, nameof(IKeyRangeGrain.Latch), 4);

        // The idle range commits this only after the latch has expired. Its grant may extend the latch after an advance.
        var put = Put(idle, "n");
        await TwoSilos.WaitUntil("the idle range resumes", () =>
        {
            time.Advance(options.LatchLifetime / 10);
            return put.IsCompleted;
        });
        await slow.Release(held);
        await AwaitCalls(silos, nameof(IKeyRangeGrain.Latch), 6);
        time.Advance(1.5 * options.LatchLifetime);

        Assert.False(latches.TryExpire(silos.LastArgumentOf<Guid>(nameof(IKeyRangeGrain.Latch))));
        await slow.Release(await next);
        Assert.Equal(1, (await deleting.WaitAsync(TwoSilos.Timeout, Cancellation)).Deleted);
    }

    [Fact]
    public async Task A_release_returns_only_after_the_queued_writes_have_reached_the_log()
    {
        await using var silos = await TwoSilos.Start();
        using var queued = new InstrumentSum(silos.Leader.GetRequiredService<KeyRangeMetrics>().Queued);
        var held = await Latch(silos, silos.Range);
        var put = silos.Put("a", Cancellation);
        await TwoSilos.WaitUntil("the put is queued", () => queued.Value == 1);
        var appendsAtRelease = 0;
        silos.AfterCall = method => appendsAtRelease += method == nameof(IKeyRangeGrain.Release) ? silos.Log.Appends : 0;
        silos.Log.Stall();

        await silos.Range.Release(held);

        Assert.Equal(1, appendsAtRelease);
        silos.Log.Resume();
        await put;
    }

    [Fact]
    public async Task A_split_does_not_wait_for_its_ranges_batch()
    {
        await using var silos = await TwoSilos.Start();
        silos.Log.Stall();
        var put = silos.Put("a", Cancellation);
        await silos.Log.Stalled.WaitAsync(TwoSilos.Timeout, Cancellation);

        await RequestSplit(silos, "m").WaitAsync(TwoSilos.Timeout, Cancellation);

        Assert.Equal(2, RangesOf(silos).Count);
        Assert.False(put.IsCompleted);
    }

    [Fact]
    public async Task The_grain_of_an_idle_range_deactivates_after_a_split()
    {
        await using var silos = await TwoSilos.Start();
        await silos.Put("a", Cancellation);
        var management = silos.Grains.GetGrain<IManagementGrain>(0);
        Assert.True(await IsActive());

        await RequestSplit(silos, "m");

        await Eventually.Holds("the grain is gone", async () => !await IsActive(), TwoSilos.Timeout, Cancellation);

        async Task<bool> IsActive() => (await management.GetDetailedGrainStatistics()).Any(one => one.GrainId == silos.Range.GetGrainId());
    }

    [Fact]
    public async Task A_split_waits_for_earlier_writes_across_its_range_and_later_writes_join_their_batch()
    {
        await using var silos = await TwoSilos.Start();
        var running = await StallWriteAcrossRanges(silos);
        var earlier = PutBoth(silos, "b", "o");
        await AwaitCalls(silos, nameof(IKeyspaceGrain.Txn), 2);
        var split = RequestSplit(silos, "f");
        await AwaitCalls(silos, nameof(IKeyspaceGrain.ChangeRanges), 1);
        var later = PutBoth(silos, "g", "p");
        await AwaitCalls(silos, nameof(IKeyspaceGrain.Txn), 3);
        Assert.Equal(2, RangesOf(silos).Count);

        silos.Log.Resume();

        await Task.WhenAll(running, earlier, split, later).WaitAsync(TwoSilos.Timeout, Cancellation);
        Assert.Equal((2, 3), (silos.Log.Appends, RangesOf(silos).Count));
        Assert.Equal(["a", "b", "g", "n", "o", "p"], await silos.Keys());
    }

    [Fact]
    public async Task A_write_that_waits_behind_a_split_latches_only_the_new_ranges()
    {
        await using var silos = await TwoSilos.Start();
        var running = await StallWriteAcrossRanges(silos);
        var split = RequestSplit(silos, "f");
        await AwaitCalls(silos, nameof(IKeyspaceGrain.ChangeRanges), 1);
        var deleting = DeleteAll(silos, Cancellation);
        await AwaitCalls(silos, nameof(IKeyspaceGrain.DeleteRange), 1);

        silos.Log.Resume();

        await Task.WhenAll(running, split, deleting).WaitAsync(TwoSilos.Timeout, Cancellation);
        Assert.Equal(2 + 3, silos.CallsOf(nameof(IKeyRangeGrain.Latch)));
        Assert.Empty(await silos.Keys());
    }

    [Fact]
    public async Task A_compaction_outlasts_the_response_timeout_of_other_calls()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var silos = await TwoSilos.Start(followerMessagingTime: time);
        var revision = (await silos.Put("key", Cancellation)).Header.Revision;
        silos.Log.Stall();
        var compaction = Keyspace(silos)
            .Compact(new CompactionRequest { Revision = revision, Physical = true }, Caller.Server, Cancellation).AsTask();
        await silos.Log.Stalled.WaitAsync(TwoSilos.Timeout, Cancellation);
        var put = silos.Put("later", Cancellation);
        await TwoSilos.WaitUntil("the put waits for the log", () => silos.Log.Appends == 2);

        time.Advance(TimeSpan.FromHours(1));

        await TwoSilos.WaitUntil("the put ends", () => put.IsCompleted);
        await Assert.ThrowsAsync<TimeoutException>(() => put);
        silos.Log.Resume();
        Assert.InRange((await compaction.WaitAsync(TwoSilos.Timeout, Cancellation)).Header.Revision, revision, revision + 1);
    }

    private static IKeyspaceGrain Keyspace(TwoSilos silos) =>
        silos.Grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(TwoSilos.Term));

    private static RangeMap RangesOf(TwoSilos silos) => silos.Leader.GetRequiredService<Replica>().State.Ranges!;

    private static Task AwaitCalls(TwoSilos silos, string method, int count) =>
        TwoSilos.WaitUntil($"{count} calls of {method} have arrived", () => silos.CallsOf(method) == count);

    private static PutRequest PutOf(string key) => new() { Key = Bytes(key) };

    private static Task<PutResponse> Put(IKeyRangeGrain range, string key) => range.Put(PutOf(key), Caller.Server, Cancellation).AsTask();

    private static Task<TxnResponse> PutBoth(TwoSilos silos, string first, string second)
    {
        var txn = new TxnRequest();
        txn.Success.Add([new RequestOp { RequestPut = PutOf(first) }, new RequestOp { RequestPut = PutOf(second) }]);
        return Keyspace(silos).Txn(txn, Caller.Server, null, Cancellation).AsTask();
    }

    // Splits the keyspace at "m", and returns a write to "a" and "n" that holds both ranges until the log resumes.
    private static async Task<Task> StallWriteAcrossRanges(TwoSilos silos)
    {
        await Split(silos);
        silos.Log.Stall();
        var running = PutBoth(silos, "a", "n");
        await silos.Log.Stalled.WaitAsync(TwoSilos.Timeout, Cancellation);
        return running;
    }

    private static Task<DeleteRangeResponse> DeleteAll(TwoSilos silos, CancellationToken cancellationToken)
    {
        var deletion = new DeleteRangeRequest { Key = Bytes("a"), RangeEnd = Bytes("z") };
        return Keyspace(silos).DeleteRange(deletion, Caller.Server, null, cancellationToken).AsTask();
    }

    private static Task<long> RequestSplit(TwoSilos silos, string key) =>
        Keyspace(silos).ChangeRanges(Bytes(key), isSplit: true, isAutomatic: false, Caller.Server, Cancellation).AsTask();

    // Cancels a write once the leader has opened its latch, which is the last of the given number.
    private static async Task CancelWhileLatching(TwoSilos silos, Task write, CancellationTokenSource deadline, int latches)
    {
        using var canceled = new InstrumentSum(silos.Leader.GetRequiredService<KeyRangeMetrics>().Cancelled);
        await TwoSilos.WaitUntil("the write waits for a range", () => silos.Leader.GetRequiredService<LatchTable>().Count == latches);
        await deadline.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => write.WaitAsync(TwoSilos.Timeout, Cancellation));
        await TwoSilos.WaitUntil("the leader has dropped the write", () => canceled.Value == 1);
    }

    private static async Task<Guid> Latch(TwoSilos silos, IKeyRangeGrain range)
    {
        var id = silos.Leader.GetRequiredService<LatchTable>().Open(LongLatch);
        await range.Latch(id, Cancellation);
        return id;
    }

    private static async Task<(IKeyRangeGrain, IKeyRangeGrain)> Split(TwoSilos silos, string key = "m")
    {
        var split = new RangeChange(Bytes(key), IsSplit: true, IsAutomatic: false);
        await silos.Log.Administer(new RangeChangeRecord(split), Caller.Server);
        var map = RangesOf(silos);
        return (RangeAt(0), RangeAt(1));

        IKeyRangeGrain RangeAt(int at) => silos.Grains.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(TwoSilos.Term, map.IdAt(at)));
    }
}
