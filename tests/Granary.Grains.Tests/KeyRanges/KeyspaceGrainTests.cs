using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.Tests.Cluster;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Grains.Tests.KeyRanges;

/// <summary>Calls from a follower to the leader's keyspace grain.</summary>
public sealed class KeyspaceGrainTests
{
    private static readonly TimeSpan LongLatch = 2 * TwoSilos.Timeout;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_write_that_does_not_get_its_ranges_in_time_fails_and_is_never_written()
    {
        await using var silos = await TwoSilos.Start(options: new KeyRangeOptions { MaxLatchWait = TimeSpan.FromMilliseconds(100) });
        silos.Log.Stall();
        var first = silos.Put("first", Cancellation);
        await silos.Log.Stalled.WaitAsync(TwoSilos.Timeout, Cancellation);

        var latched = silos.Grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(TwoSilos.Term))
            .Put(new PutRequest { Key = ByteString.CopyFromUtf8("latched") }, Caller.Server, Cancellation).AsTask();

        var failure = await Assert.ThrowsAsync<EtcdException>(() => latched.WaitAsync(TwoSilos.Timeout, Cancellation));
        Assert.Equal((EtcdError.Timeout, false), (failure.Error, failure.OutcomeUnknown));
        silos.Log.Resume();
        await first;
        await silos.Put("last", Cancellation);
        Assert.Equal(["first", "last"], await silos.Keys());
    }

    [Fact]
    public async Task The_wait_in_a_retired_range_counts_toward_the_timeout()
    {
        var time = new FakeTimeProvider();
        var options = new KeyRangeOptions { Time = time };
        await using var silos = await TwoSilos.Start(options: options);
        var held = await Latch(silos, silos.Range);
        using var queued = new InstrumentSum(silos.Leader.GetRequiredService<KeyRangeMetrics>().Queued);
        var put = silos.Put("a", Cancellation);
        await TwoSilos.WaitUntil("the put is queued", () => queued.Value == 1);
        time.Advance(options.MaxLatchWait);

        var (first, _) = await Split(silos);
        var next = await Latch(silos, first);
        await silos.Range.Release(held);

        var failure = await Assert.ThrowsAsync<EtcdException>(() => put.WaitAsync(TwoSilos.Timeout, Cancellation));
        Assert.Equal((EtcdError.Timeout, false), (failure.Error, failure.OutcomeUnknown));
        await first.Release(next);
    }

    [Fact]
    public async Task A_latch_whose_writes_have_timed_out_does_not_block_a_range_to_wait_for_the_next()
    {
        var options = new KeyRangeOptions { MaxLatchWait = TimeSpan.FromMilliseconds(100), LatchLifetime = LongLatch };
        await using var silos = await TwoSilos.Start(options: options);
        var (first, second) = await Split(silos);
        var held = await Task.WhenAll(Latch(silos, first), Latch(silos, second));
        var deletion = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("a"), RangeEnd = ByteString.CopyFromUtf8("z") };
        var keyspace = silos.Grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(TwoSilos.Term));
        await Assert.ThrowsAsync<EtcdException>(async () => await keyspace.DeleteRange(deletion, Caller.Server, null, Cancellation));

        await first.Release(held[0]);
        var put = first.Put(new PutRequest { Key = deletion.Key }, Caller.Server, Cancellation).AsTask();

        await put.WaitAsync(TwoSilos.Timeout, Cancellation);
        Assert.Equal(["a"], await silos.Keys());
        await second.Release(held[1]);
    }

    [Fact]
    public async Task A_compaction_outlasts_the_response_timeout_of_other_calls()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var silos = await TwoSilos.Start(followerMessagingTime: time);
        var revision = (await silos.Put("key", Cancellation)).Header.Revision;
        silos.Log.Stall();
        var compaction = silos.Grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(TwoSilos.Term))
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

    private static async Task<Guid> Latch(TwoSilos silos, IKeyRangeGrain range)
    {
        var id = silos.Leader.GetRequiredService<LatchTable>().Open(LongLatch);
        await range.Latch(id, Cancellation);
        return id;
    }

    private static async Task<(IKeyRangeGrain, IKeyRangeGrain)> Split(TwoSilos silos)
    {
        var split = new RangeChange(ByteString.CopyFromUtf8("m"), IsSplit: true, IsAutomatic: false);
        await silos.Log.Administer(new RangeChangeRecord(split), Caller.Server);
        var map = silos.Leader.GetRequiredService<Replica>().State.Ranges!;
        return (RangeAt(0), RangeAt(1));

        IKeyRangeGrain RangeAt(int at) => silos.Grains.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(TwoSilos.Term, map.IdAt(at)));
    }
}
