using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Subscribers;
using Granary.TestSupport;
using Orleans.Streams;

namespace Granary.Streams.Tests;

/// <summary>Subscriptions of grains outlive activations and silos.</summary>
public abstract class RecoveryTests(Product? separate) : SiloTest(separate)
{
    [Fact]
    public async Task An_event_activates_the_grain_and_waits_until_it_has_resumed()
    {
        await Start();
        var (recorder, requests) = (await Subscribe("g", "a/"), 0);
        ScriptOf("g").OnSubscribed = _ => Task.FromResult(Interlocked.Increment(ref requests));
        await Deactivate("g");
        Store.Put("a/1");
        await Recorder.Until("the delivery is retried", () => Volatile.Read(ref requests) > 1);

        await In("g", async grain => await (await StreamOf(grain, "a/").GetAllSubscriptionHandles()).Single().ResumeAsync(recorder));
        await recorder.Receives("a/1");
    }

    [Fact]
    public async Task A_grain_that_resumes_after_its_last_event_gets_no_error_for_compacted_idle_revisions()
    {
        await Start();
        var recorder = await Subscribe("g", "a/");
        var token = new RevisionToken(Store.Put("a/1") + 1);
        await recorder.Receives("a/1");
        await Deactivate("g");
        ScriptOf("g").OnActivate =
            async grain => await (await StreamOf(grain, "a/").GetAllSubscriptionHandles()).Single().ResumeAsync(recorder, token);
        Store.Put("other");
        var idle = Store.Put("other");
        await Checkpointed(idle, lagging: 0, explicitPartitions: 1);
        Store.Compact(idle);

        await In("g", static _ => Task.CompletedTask);
        await Deactivate("g");

        Store.Put("a/2");
        await recorder.Receives("a/1", "a/2");
    }

    [Fact]
    public async Task A_deletion_of_the_reserved_keys_ends_no_subscription()
    {
        await Start();
        var recorder = await Subscribe("g", "a/");
        await Checkpointed(Store.Put("a/1"), lagging: 0, explicitPartitions: 1);

        Store.Delete("o");
        Store.Put("a/2");
        await Recorder.Until("the subscription is stored again", () => Store.Read(ReservedKeys.Default.Subscriptions).Count == 1);
        await Restart(() => Store.Put("a/3"));

        await recorder.ReceivesAtLeastOnce("a/1", "a/2", "a/3");
    }

    [Fact]
    public async Task After_a_restart_each_subscriber_continues_at_its_first_unacknowledged_event()
    {
        await Start();
        var names = Keys("g", 200).Where(static name => PartitionId.IndexOf(Bytes(name).Span) == 0).Take(4).ToArray();
        var (healthy, failing) = (await Subscribe(names[0], "a/"), await Subscribe(names[1], "a/"));
        var (healthyJob, failingJob) = (ScriptOf(names[2]).Recorder, ScriptOf(names[3]).Recorder);
        (failing.IsFailing, failingJob.IsFailing) = (true, true);
        var first = Store.Put("a/1", $"teams/{names[2]}/1", $"teams/{names[3]}/1");
        await Checkpointed(first, lagging: 2, explicitPartitions: 1);

        await Restart(() =>
        {
            (failing.IsFailing, failingJob.IsFailing) = (false, false);
            Store.Compact(first);
            Store.Put("a/2", $"teams/{names[2]}/2");
        });
        await healthy.Receives("a/1", "a/2");
        await failing.Receives("a/1", "a/2");
        await healthyJob.Receives($"teams/{names[2]}/1", $"teams/{names[2]}/2");
        await failingJob.Receives($"teams/{names[3]}/1");
    }

    [Fact]
    public async Task Deliveries_are_spread_over_the_application_silos_and_survive_the_death_of_one()
    {
        await Start(2);
        IsPlain = true;
        await Cluster.StartAdditionalSiloAsync();
        var names = Keys("g", 48);
        var recorders = await Task.WhenAll(names.Select(name => Subscribe(name, "a/")));

        await Recorder.Until("each has one owner", () =>
        {
            var counts = Cluster.Silos.Select(silo => Delivered(silo).Count(static name => !name.EndsWith('*'))).ToList();
            return counts is [> 0, > 0, _] && counts.Sum() == names.Length;
        });

        var (keys, teams) = (Keys("a/", 40), Keys("t", 16));
        foreach (var key in keys)
        {
            Store.Put([key, .. teams.Select(team => $"teams/{team}/{key}")]);
            if (key == keys[20])
            {
                await Cluster.KillSiloAsync(Cluster.Silos[1], TestContext.Current.CancellationToken);
            }
        }

        await Task.WhenAll(recorders.Select(recorder => recorder.ReceivesAtLeastOnce(keys)));
        await Task.WhenAll(teams.Select(team => ScriptOf(team).Recorder.ReceivesAtLeastOnce(Keys($"teams/{team}/a/", keys.Length))));
    }

    [Fact]
    public async Task A_blocked_grain_delays_no_other_of_its_stream_and_partition()
    {
        await Start();
        var names = Keys("g", 200).Where(static name => PartitionId.IndexOf(Bytes(name).Span) == 0).Take(3).ToArray();
        var (blocked, other) = (await Subscribe(names[0], "teams/"), await Subscribe(names[1], "teams/"));
        var release = new TaskCompletionSource();
        blocked.Before = _ => release.Task;
        string[] keys = [$"teams/{names[0]}/1", .. Keys($"teams/{names[2]}/", 100)];
        Array.ForEach(keys, key => Store.Put(new byte[10_000], key));

        await other.Receives(keys);
        await ScriptOf(names[2]).Recorder.Receives(keys[1..]);
        release.SetResult();
        await blocked.ReceivesAtLeastOnce(keys);
    }

    [Fact]
    public async Task A_grain_that_is_slower_than_the_timeout_and_then_deactivates_still_acknowledges()
    {
        var timeout = TimeSpan.FromMilliseconds(50);
        await Start(configure: options => options.ResponseTimeout = timeout);
        var script = ScriptOf("slow");
        script.OnActivate = grain => Task.FromResult(script.Recorder.Before = _ =>
        {
            ((IGrainBase)grain).DeactivateOnIdle();
            return Task.Delay(5 * timeout);
        });
        await Checkpointed(Store.Put("jobs/slow"), lagging: 0, explicitPartitions: 0);
        await script.Recorder.ReceivesAtLeastOnce("jobs/slow");
    }

    [Fact]
    public async Task A_grain_skips_the_duplicates_of_a_second_owner_and_rejects_its_outdated_epoch()
    {
        await Start();
        var recorder = await Subscribe("g", "a/");
        var (id, epoch) = (Guid.Empty, Store.Read(ReservedKeys.Default.Subscriptions).Single().ModRevision);
        await In("g", async grain => id = (await StreamOf(grain, "a/").GetAllSubscriptionHandles()).Single().HandleId);
        var revision = Store.Put("a/1");
        await recorder.Receives("a/1");

        Assert.True((await Deliver(epoch, revision)).IsAcknowledged);
        Assert.False((await Deliver(epoch - 1, revision + 1000)).IsAcknowledged);
        Store.Put("a/2");
        await recorder.Receives("a/1", "a/2");

        Task<DeliveryResult> Deliver(long ofEpoch, long at)
        {
            var batch = new StreamBatch(new ItemPosition(at), [StreamItem.Of(at, [.. recorder.Commits.First().Events], null)]);
            return Cluster.Client.GetGrain<IScriptedGrain>("g").AsReference<IDeliveryExtension>()
                .Deliver(id, CommitStream.OfPrefix("a/"), ofEpoch, Guid.Empty, batch, TestContext.Current.CancellationToken);
        }
    }

    [Fact]
    public async Task The_last_unsubscription_removes_the_checkpoint_while_its_emptied_key_still_exists()
    {
        await Start();
        await Subscribe("g", "a/");
        await Checkpointed(Store.Put("a/1"), lagging: 0, explicitPartitions: 1);

        // This is the first of the two writes of UnsubscribeAsync.
        Store.Put(Store.Read(ReservedKeys.Default.Subscriptions).Single().Key.ToStringUtf8());

        await Checkpointed(0, lagging: 0, explicitPartitions: 0);
    }

    [Fact]
    public async Task A_checkpoint_that_outlives_its_deletion_is_deleted_again()
    {
        await Start();
        await Subscribe("g", "a/");
        await Checkpointed(Store.Put("a/1"), lagging: 0, explicitPartitions: 1);
        var checkpoints = Store.Read(ReservedKeys.Default.Checkpoints);
        await In("g", static async grain => await (await StreamOf(grain, "a/").GetAllSubscriptionHandles()).Single().UnsubscribeAsync());
        await Checkpointed(0, lagging: 0, explicitPartitions: 0);

        // A previous owner of the partition can write this late.
        var remaining = Store.Read(ReservedKeys.Default.Checkpoints).Select(static one => one.Key);
        var late = checkpoints.ExceptBy(remaining, static one => one.Key).Single();
        Store.Put(late.Value.ToByteArray(), late.Key.ToStringUtf8());

        await Checkpointed(0, lagging: 0, explicitPartitions: 0);
    }

    [Fact]
    public async Task A_damaged_checkpoint_causes_redelivery()
    {
        await Start();
        var recorder = await Subscribe("g", "a/");
        await Checkpointed(Store.Put("a/1"), lagging: 0, explicitPartitions: 1);
        var keys = Store.Read(ReservedKeys.Default.Checkpoints).Select(static pair => pair.Key.ToStringUtf8());
        await Restart(() => Store.Put([.. "{}"u8], keys));
        await recorder.Receives("a/1", "a/1");
    }

    public sealed class OnReplicas() : RecoveryTests(separate: null)
    {
        [Fact]
        public async Task Checkpoints_stop_on_an_idle_store_and_the_last_unsubscription_removes_its_own()
        {
            await Start();
            await Subscribe("g", "");
            await Checkpointed(Store.Put("a/1"), lagging: 0, explicitPartitions: 1);

            // Each check takes at least 10 ms, so 60 of them span more than two rounds of idle checkpoints.
            var (revision, unchanged) = (0L, 0);
            await Recorder.Until("the revision is stable", () =>
            {
                (revision, unchanged) = (Store.Revision, Store.Revision == revision ? unchanged + 1 : 0);
                return unchanged == 60;
            });

            await In("g", static async grain => await (await StreamOf(grain, "").GetAllSubscriptionHandles()).Single().UnsubscribeAsync());
            await Checkpointed(0, lagging: 0, explicitPartitions: 0);
            Assert.Empty(Store.Read(ReservedKeys.Default.Subscriptions));
        }
    }

    [Trait(Tier.Name, Tier.Native)]
    public sealed class OnGranary() : RecoveryTests(Product.Granary);

    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public sealed class OnEtcd() : RecoveryTests(Product.Etcd);
}
