using System.Collections.Concurrent;
using Granary.Protos.Admin;
using Granary.Streams.Delivery;
using Granary.Streams.Registry;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Streams.Tests;

/// <summary>How an operator and an application see a subscriber that is stuck, and get it past the cause.</summary>
public abstract class FailingSubscriberTests(Product? separate) : SiloTest(separate)
{
    private readonly ConcurrentQueue<FailedCommit> _failed = new();

    private DeliveryAgent Agent => AgentOf(Cluster.Silos[0])!;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_list_names_the_poison_revision_within_a_batch_and_a_skip_drops_only_that_one_for_good(bool takesBatches)
    {
        var (first, poison, last) = (Store.Put("a/1"), Store.Put("a/poison"), Store.Put("a/2"));
        await Start();
        var recorder = await SubscribeWithPoison(first, takesBatches);
        await (await Subscribe("healthy", "a/", first)).Receives("a/1", "a/poison", "a/2");

        var status = await FailsAt(poison);
        Assert.Equal((Bytes("scripted/g"), Bytes("a/"), "FormatException: poison"), (status.Subscriber, status.Key, status.LastError));
        Assert.InRange(status.LagRevisions, 2, Store.Revision);
        Assert.Equal(1, Agent.Report().ByGrainType().Single(static one => $"{one.Type}" == "scripted").Failing);
        Assert.False(Agent.Skip(status.Subscriber, id: null, last));
        Assert.False(Agent.Skip(status.Subscriber, Guid.NewGuid(), poison));
        Assert.False(Agent.Skip(Bytes("scripted/healthy"), id: null, poison));

        Assert.True(Agent.Skip(status.Subscriber, Guid.Parse(status.Id), poison));
        await recorder.Receives("a/1", "a/2");
        await Checkpointed(last, lagging: 0, explicitPartitions: 2);
        await Restart(() => Store.Put("a/3"));
        await recorder.Receives("a/1", "a/2", "a/3");
    }

    [Fact]
    public async Task A_skip_covers_all_parts_of_a_revision_that_an_implicit_subscriber_replays_from_its_token()
    {
        var poison = Store.Put(new byte[100_000], Keys("teams/a/poison", 40));
        await Start();
        var script = ScriptOf("a");
        script.Recorder.Before = RejectPoison;
        script.OnSubscribed = handle => handle.ResumeAsync(script.Recorder, new RevisionToken(poison));
        Store.Put("teams/a/1");

        Assert.True(Agent.Skip((await FailsAt(poison)).Subscriber, id: null, poison));
        await script.Recorder.Receives("teams/a/1");
    }

    [Theory]
    [InlineData(false, 2)]
    [InlineData(true, 0)]
    public async Task The_retry_limit_passes_only_the_poison_commit_to_its_callback(bool takesBatches, int limit)
    {
        var (first, poison, _) = (Store.Put("a/1"), Store.Put("a/poison"), Store.Put("a/2"));
        await StartWithLimit(limit, static _ => true);

        await (await SubscribeWithPoison(first, takesBatches)).Receives("a/1", "a/2");
        var failed = Assert.Single(_failed);
        Assert.Equal(("scripted/g", poison, limit + 1), ($"{failed.Subscriber}", failed.Commit.Revision, failed.Failures));
        Assert.IsType<FormatException>(failed.Exception);
    }

    [Fact]
    public async Task A_commit_is_retried_while_the_callback_declines_or_throws()
    {
        var first = Store.Put("a/poison");
        Store.Put("a/1");
        await StartWithLimit(0, static failed => failed.Failures == 2 ? throw new IOException() : failed.Failures == 3);

        await (await SubscribeWithPoison(first, takesBatches: false)).Receives("a/1");
        Assert.Equal([1, 2, 3], _failed.Select(static failed => failed.Failures));
    }

    [Fact]
    public async Task Attempts_that_do_not_reach_the_handler_do_not_count_toward_the_limit()
    {
        await StartWithLimit(1, static _ => true);
        var script = ScriptOf("1");
        var (attempts, calls) = (0, 0);
        script.OnSubscribed = handle => ++attempts <= 3 ? throw new IOException() : handle.ResumeAsync(script.Recorder);
        script.Recorder.Before = _ => ++calls == 1 ? throw new IOException() : Task.CompletedTask;
        Store.Put("jobs/1");

        await script.Recorder.Receives("jobs/1");
        Assert.Empty(_failed);
    }

    [Fact]
    public async Task A_handler_with_outdated_state_is_retried_in_a_new_activation()
    {
        await Start();
        var script = ScriptOf("1");
        var activations = 0;
        script.OnActivate = _ => Task.FromResult(++activations);
        script.Recorder.Before = _ => activations == 1 ? throw new InconsistentStateException() : Task.CompletedTask;
        Store.Put("jobs/1");

        await script.Recorder.Receives("jobs/1");
    }

    [Fact]
    public async Task A_subscription_of_a_grain_type_that_no_silo_has_is_listed()
    {
        await Start();
        var subscription = new Subscription(Guid.NewGuid(), GrainId.Create("removed", "1"), CommitStream.OfKey("k"));
        await Cluster.Silos[0].ServiceProvider.GetRequiredService<SubscriptionRegistry>().Add(subscription, start: 1);

        await Recorder.Until("it is listed", () => First().Subscriber == Bytes("removed/1"));
        Assert.Equal(("", "No running member has this grain type."), (First().Member, First().LastError));
    }

    private static Task RejectPoison(Commit? commit) =>
        commit?.Events[0].Kv.Key.Span.IndexOf("poison"u8) >= 0 ? throw new FormatException("poison") : Task.CompletedTask;

    private Task StartWithLimit(int limit, Func<FailedCommit, bool> skips) => Start(configure: options =>
    {
        options.RetryLimit = limit;
        options.OnRetryLimit = failed =>
        {
            _failed.Enqueue(failed);
            return Task.FromResult(skips(failed));
        };
    });

    private async Task<Recorder> SubscribeWithPoison(long from, bool takesBatches)
    {
        var recorder = ScriptOf("g").Recorder;
        recorder.Before = RejectPoison;
        if (!takesBatches)
        {
            return await Subscribe("g", "a/", from);
        }

        await In("g", grain => StreamOf(grain, "a/").SubscribeAsync(new AtomicBatches(recorder), new RevisionToken(from)));
        return recorder;
    }

    private SubscriptionStatus First() => Agent.Report().List(new() { Limit = 1 }, "member").Subscriptions.SingleOrDefault() ?? new();

    private async Task<SubscriptionStatus> FailsAt(long revision)
    {
        await Recorder.Until($"a failure at {revision}", () => First() is { Failures: > 1 } first && first.Revision == revision);
        return First();
    }

    public sealed class OnReplicas() : FailingSubscriberTests(separate: null)
    {
        [Fact]
        public async Task A_skip_of_a_large_commit_does_not_hide_a_compaction_that_has_removed_its_rest()
        {
            var poison = Store.Put(new byte[100_000], Keys("a/poison", 100));
            await Start();
            var recorder = await SubscribeWithPoison(poison, takesBatches: false);
            var status = await FailsAt(poison);
            Store.Put("a/lost");
            var compacted = Store.Compact(Store.Put("a/1"));

            Assert.True(Agent.Skip(status.Subscriber, id: null, poison));
            await recorder.Receives($"compacted to {compacted}", "a/1");
        }

        [Fact]
        public async Task The_partitions_of_a_silo_that_does_not_respond_get_a_second_owner_before_it_is_declared_dead()
        {
            await Start(silos: 2);
            await Task.WhenAll(Keys("g", 64).Select(grain => Subscribe(grain, "a/")));
            var request = new SubscriptionListRequest { SubscriberPrefix = Bytes("scripted/g"), Limit = 100 };

            Local.Unresponsive = Cluster.Silos[1].SiloAddress;
            await Recorder.Until("the first silo delivers all", () => Agent.Report().List(request, "").Subscriptions.Count == 64);
            Store.Put("a/1");
            Store.Put("a/2");
            await Task.WhenAll(Keys("g", 64).Select(grain => ScriptOf(grain).Recorder.Receives("a/1", "a/2")));
        }
    }

    [Trait(Tier.Name, Tier.Native)]
    public sealed class OnGranary() : FailingSubscriberTests(Product.Granary);

    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public sealed class OnEtcd() : FailingSubscriberTests(Product.Etcd);

    private sealed class AtomicBatches(Recorder recorder) : IAsyncBatchObserver<Commit>
    {
        public async Task OnNextAsync(IList<SequentialItem<Commit>> items)
        {
            await Task.WhenAll(items.Select(static one => RejectPoison(one.Item)));
            await Task.WhenAll(items.Select(one => recorder.OnNextAsync(one.Item, one.Token)));
        }

        public Task OnErrorAsync(Exception ex) => recorder.OnErrorAsync(ex);
    }
}
