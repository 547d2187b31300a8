using System.Text.Json;
using Granary.Streams.Registry;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Runtime;

namespace Granary.Streams.Tests;

public sealed class CheckpointTests
{
    private static readonly Subscription Sample = new(Guid.Empty, GrainId.Create("type", "g"), CommitStream.OfPrefix("a/"), 1, 2);

    [Fact]
    public void A_checkpoint_of_very_many_lagging_subscribers_is_small_and_ahead_of_none()
    {
        var all = Enumerable.Range(2, 3000).Select(static next => (Id: Guid.NewGuid(), Next: next)).Reverse().ToList();
        var checkpoint = Checkpoint.Of(5000, all.Select(static one => new LaggingSubscriber(one.Id.ToByteArray(), one.Next)));
        Assert.InRange(JsonSerializer.Serialize(checkpoint, RegistryJson.Default.Checkpoint).Length, 1, 32 << 10);
        Assert.DoesNotContain(all, one => checkpoint.NextOf(Sample with { Id = one.Id }) > one.Next);
    }

    [Theory]
    [InlineData(9, 2, 10)]
    [InlineData(10, 2, 2)]
    [InlineData(9, 20, 20)]
    public void A_checkpoint_overrides_neither_a_later_rewind_nor_a_future_start(long epoch, long start, long next) =>
        Assert.Equal(next, Checkpoint.Of(10, []).NextOf(Sample with { Epoch = epoch, Start = start }));

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public async Task A_deletion_spares_the_checkpoint_of_a_subscription_that_its_writer_did_not_know(int knownAfter, bool isKept)
    {
        using var store = new TestStore(replicas: 1);
        var checkpoints = new CheckpointStore(store, store.Source, NullLogger<CheckpointStore>.Instance);
        var partition = PartitionId.OfExplicit(Sample.Grain);
        var epoch = await new SubscriptionRegistry(store, NullLogger<SubscriptionRegistry>.Instance).Add(Sample, 2);
        await checkpoints.Save([(partition, Checkpoint.Of(epoch + 1, []))], epoch + 1, TestContext.Current.CancellationToken);

        await checkpoints.Save([(partition, null)], epoch + knownAfter, TestContext.Current.CancellationToken);

        Assert.Equal(isKept, checkpoints.Exists(partition));
    }

    [Fact]
    public async Task The_stored_format_is_stable()
    {
        using var store = new TestStore(replicas: 1);
        await new SubscriptionRegistry(store, NullLogger<SubscriptionRegistry>.Instance).Add(Sample, 2);
        await new CheckpointStore(store, store.Source, NullLogger<CheckpointStore>.Instance).Save(
            [(PartitionId.OfExplicit(Sample.Grain), Checkpoint.Of(3, [new([1], 2)]))], 3, TestContext.Current.CancellationToken);
        Assert.Equal(
            """
            orleans/granary/streams/checkpoints/type/5
            {"revision":3,"next":3,"lagging":[{"id":"AQ==","next":2}]}
            orleans/granary/streams/subscriptions/type/5/2d2f9a127de7e94cfa4229782428752d/00000000000000000000000000000000
            {"id":"00000000-0000-0000-0000-000000000000","grainType":"type","grainKey":"Zw==","key":"YS8=","isPrefix":true,"start":2}
            """,
            string.Join('\n', store.Read("").Select(static pair => $"{pair.Key.ToStringUtf8()}\n{pair.Value.ToStringUtf8()}")));
    }
}
