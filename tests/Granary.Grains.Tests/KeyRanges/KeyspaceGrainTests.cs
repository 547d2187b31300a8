using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.Tests.Cluster;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Grains.Tests.KeyRanges;

/// <summary>Calls from a follower to the leader's keyspace grain.</summary>
public sealed class KeyspaceGrainTests
{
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
}
