using System.Collections.Concurrent;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Subscribers;
using Granary.TestSupport;
using Orleans.Streams;

namespace Granary.Streams.Tests;

public abstract class ImplicitSubscriptionTests(Product? separate) : SiloTest(separate)
{
    [Fact]
    public async Task Each_key_activates_its_grain_from_the_first_start_on_and_finished_deliveries_are_released()
    {
        Store.Put("teams/a/before");
        await Start();
        await Checkpointed(Store.Put("other"), lagging: 0, explicitPartitions: 0);
        var jobs = Keys("j/", 500);
        Store.Put("jobs/", "teams/a", "teams//1", "teams/a/1", "teams/ab/1", "teams/a/2/3");
        Store.Put(jobs.Select(static job => "jobs/" + job));

        await ScriptOf("a").Recorder.Receives("teams/a/1", "teams/a/2/3");
        await ScriptOf("ab").Recorder.Receives("teams/ab/1");
        foreach (var job in jobs)
        {
            await ScriptOf(job).Recorder.Receives("jobs/" + job);
        }

        await Recorder.Until("the deliveries have ended", () => Delivered(Cluster.Silos[0]).All(static name => name.EndsWith('*')));
    }

    [Fact]
    public async Task Keys_reach_grains_with_Guid_and_integer_keys_in_any_spelling_and_other_keys_are_reported()
    {
        await Start();
        var guid = Guid.NewGuid();
        string[] spellings = [$"guids/{guid}", $"guids/{guid:N}", $"guids/{$"{guid}".ToUpperInvariant()}"];
        Store.Put("numbers/seven/a");
        Store.Put("numbers/255/a", "numbers/-1/a", "numbers/007/a");
        for (var i = 1; i <= spellings.Length; i++)
        {
            Store.Put(spellings[i - 1]);
            await ScriptOf($"{guid}").Recorder.Receives(spellings[..i]);
        }

        await ScriptOf("255").Recorder.Receives("numbers/255/a");
        await ScriptOf("-1").Recorder.Receives("numbers/-1/a");
        await ScriptOf("7").Recorder.Receives("numbers/007/a");
        await Checkpointed(Store.Put("other"), lagging: 0, explicitPartitions: 0);
        Assert.Equal(1, Warnings.CountOf("Ignoring the prefix \"numbers/seven/\""));
    }

    [Fact]
    public async Task Subscribing_to_the_implicit_stream_attaches_to_the_one_subscription()
    {
        await Start();
        var recorder = new Recorder();
        ScriptOf("a").OnActivate = grain => StreamOf(grain, "teams/a/").SubscribeAsync(recorder);
        Store.Put("teams/a/1");
        await recorder.Receives("teams/a/1");
        await In("a", static async grain =>
        {
            var handle = Assert.Single(await StreamOf(grain, "teams/a/").GetAllSubscriptionHandles());
            await Assert.ThrowsAsync<InvalidOperationException>(handle.UnsubscribeAsync);
        });
        Assert.Empty(Store.Read(ReservedKeys.Default.Subscriptions));
    }

    [Fact]
    public async Task A_grain_that_has_lost_events_with_its_activation_replays_them_from_its_token()
    {
        await Start();
        Store.Put("teams/a/1");
        var token = new RevisionToken(Store.Put("teams/a/2"));
        await Checkpointed(Store.Put("teams/a/3"), lagging: 0, explicitPartitions: 0);
        await Deactivate("a");
        var recovered = new Recorder();
        ScriptOf("a").OnSubscribed = handle => handle.ResumeAsync(recovered, token);

        Store.Put("teams/a/4");
        await recovered.Receives("teams/a/2", "teams/a/3", "teams/a/4");
    }

    [Fact]
    public async Task A_second_owner_cannot_skip_a_part_of_a_replay()
    {
        await Start();
        ScriptOf("a").OnSubscribed = handle => handle.ResumeAsync(new Recorder(), new RevisionToken(5));

        Assert.Equal(DeliveryResult.Acknowledged, await DeliverAsNewOwner(from: 3, at: 10));
        Assert.Equal(new DeliveryResult(IsAcknowledged: false, RewindTo: 11), await DeliverAsNewOwner(from: 100, at: 100));

        Task<DeliveryResult> DeliverAsNewOwner(long from, long at)
        {
            var (grain, stream) = (Cluster.Client.GetGrain<IScriptedGrain>("a"), CommitStream.OfPrefix("teams/a/"));
            var batch = new StreamBatch(new ItemPosition(from), [StreamItem.Of(at, [], null)]);
            return grain.AsReference<IDeliveryExtension>().Deliver(
                Subscription.Hash(grain.GetGrainId(), stream), stream, 0, Guid.NewGuid(), batch, TestContext.Current.CancellationToken);
        }
    }

    [Fact]
    public async Task The_application_is_notified_of_a_compaction_that_has_left_no_key_of_a_grain()
    {
        await Start();
        await Checkpointed(Store.Put("jobs/gone"), lagging: 0, explicitPartitions: 0);
        var (gaps, compacted) = (new ConcurrentDictionary<string, long>(), 0L);

        await Restart(
            () =>
            {
                Store.Delete("jobs/gone");
                compacted = Store.Compact(Store.Put("other"));
            },
            options => options.OnImplicitGap = (name, error) => Task.FromResult(gaps[name] = error.CompactedRevision));

        await Recorder.Until("the callback is called", () => gaps.GetValueOrDefault(CommitStream.KeysUnder + "jobs/") == compacted);
    }

    [Fact]
    public async Task A_compaction_while_no_silo_runs_reaches_the_grains_that_may_have_missed_an_event()
    {
        await Start();
        await Checkpointed(Store.Put("jobs/unchanged", "teams/a/1", "teams/a/2"), lagging: 0, explicitPartitions: 0);
        var gap = "";
        await Restart(() =>
        {
            Store.Put("jobs/new", "jobs/deleted");
            Store.Delete("teams/a/2");
            gap = $"compacted to {Store.Compact(Store.Delete("jobs/deleted"))}";
            Store.Put("jobs/unchanged");
        });

        await ScriptOf("new").Recorder.Receives(gap, "jobs/new");
        await ScriptOf("deleted").Recorder.Receives(gap, "jobs/deleted", "jobs/deleted");
        await ScriptOf("a").Recorder.Receives("teams/a/1", "teams/a/2", gap);
        await ScriptOf("unchanged").Recorder.Receives("jobs/unchanged", "jobs/unchanged");
    }

    public sealed class OnReplicas() : ImplicitSubscriptionTests(separate: null)
    {
        [Fact]
        public async Task A_grain_gets_a_put_that_follows_the_deletion_of_its_key_in_one_commit()
        {
            await Start();
            await Checkpointed(Store.Put("jobs/a", "jobs/b"), lagging: 0, explicitPartitions: 0);
            var (a, b) = (Operations.Only("jobs/a"), Operations.Only("jobs/b"));

            await Local.Txn(
                new() { Success = { Operations.Delete(a), Operations.Delete(b), Operations.Put(b, []) } },
                TestContext.Current.CancellationToken);
            Store.Put("jobs/a");

            await ScriptOf("a").Recorder.Receives("jobs/a", "jobs/a", "jobs/a");
            await ScriptOf("b").Recorder.Receives("jobs/b", "jobs/b", "jobs/b");
        }
    }

    public sealed class OnGranary() : ImplicitSubscriptionTests(Product.Granary);

    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public sealed class OnEtcd() : ImplicitSubscriptionTests(Product.Etcd);
}
