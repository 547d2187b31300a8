using System.Collections.Concurrent;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Streams.Delivery;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;

namespace Granary.Streams.Tests;

/// <summary>After a gap, a subscriber without an error handler reaches the current keys, or is listed as failing.</summary>
public abstract class GapTests(Product? separate) : SiloTest(separate)
{
    private readonly ConcurrentDictionary<string, string> _copy = new();
    private volatile bool _isDown;

    private DeliveryAgent Agent => AgentOf(Cluster.Silos[0])!;

    private string Copy => string.Join(' ', _copy.Select(static pair => $"{pair.Key}={pair.Value}").Order(StringComparer.Ordinal));

    [Fact]
    public async Task Subscribers_of_one_key_receive_its_current_value_or_its_deletion()
    {
        await StartCopying("ann", "bob", "g");
        await In("g", async grain =>
        {
            var streams = grain.GetStreamProvider(CommitStream.ProviderName);
            await streams.GetStream<Commit>(CommitStream.OfKey("a/1")).SubscribeAsync(OnCommit);
            await streams.GetStream<Commit>(CommitStream.OfKey("a/2")).SubscribeAsync(OnCommit);
        });
        Store.Put([.. "old"u8], "jobs/ann", "jobs/bob", "a/1", "a/2");
        await Recorder.Until("all keys are copied", () => _copy.Count == 4);

        _isDown = true;
        Store.Put([.. "new"u8], "jobs/ann", "a/1");
        Store.Delete("jobs/bob");
        await Checkpointed(Store.Delete("a/2"), lagging: 4, explicitPartitions: 1);
        await Restart(() =>
        {
            Store.Compact(Store.Put("other"));
            _isDown = false;
        });

        await Recorder.Until("the copy is current", () => Copy == "a/1=new jobs/ann=new");
    }

    [Fact]
    public async Task A_service_without_an_error_handler_does_not_pass_the_gap()
    {
        await Start();
        var lost = Store.Put("a/1");
        Store.Put("a/2");
        Store.Compact(Store.Put("a/3"));
        var streams = Cluster.Silos[0].ServiceProvider.GetRequiredService<IClusterClient>().GetStreamProvider(CommitStream.ProviderName);

        await streams.GetStream<Commit>(CommitStream.OfPrefix("a/")).SubscribeAsync(OnCommit, new RevisionToken(lost));

        await Recorder.Until("it fails or goes on", () => Warnings.CountOf("Cannot deliver stream") > 0 || !_copy.IsEmpty);
        Assert.Empty(_copy);
    }

    [Fact]
    public async Task A_subscriber_of_a_prefix_fails_at_the_gap_until_it_has_an_error_handler()
    {
        await StartCopying("g");
        await In("g", grain => StreamOf(grain, "a/").SubscribeAsync(OnCommit));
        await Checkpointed(Store.Put("a/1"), lagging: 0, explicitPartitions: 1);
        var compacted = 0L;
        await Restart(() =>
        {
            Store.Delete("a/1");
            compacted = Store.Compact(Store.Put("a/2"));
        });

        Assert.Contains("no error handler", (await Failing("scripted/g")).LastError, StringComparison.Ordinal);
        Assert.Equal("a/1=", Copy);

        var recorder = ScriptOf("g").Recorder;
        ScriptOf("g").OnSubscribed = handle => handle.ResumeAsync(recorder.OnNextAsync, recorder.OnErrorAsync);
        await Deactivate("g");
        await recorder.Receives($"compacted to {compacted}", "a/2");
    }

    [Fact]
    public async Task An_implicit_subscription_that_may_have_lost_a_grain_fails_across_restarts_until_a_skip_or_a_callback()
    {
        await StartCopying("a");
        await Checkpointed(Store.Put("jobs/gone", "teams/a/1"), lagging: 0, explicitPartitions: 0);
        var compacted = 0L;
        await Restart(() =>
        {
            Store.Delete("jobs/gone");
            compacted = Store.Compact(Store.Put("teams/a/2"));
        });
        await Checkpointed(compacted, lagging: 1, explicitPartitions: 0);
        await Restart(static () => { });

        var status = await Failing("scripted/*");
        Assert.Equal(compacted, status.Revision);
        Assert.Contains("OnImplicitGap", status.LastError, StringComparison.Ordinal);
        await Failing("scripted/a");
        Assert.False(Agent.Skip(status.Subscriber, id: null, compacted - 1));
        Assert.True(Agent.Skip(status.Subscriber, id: null, compacted));
        await Recorder.Until("the grain of the prefix continues", () => _copy.ContainsKey("teams/a/2") && Failures("scripted/") is []);

        var notified = new ConcurrentDictionary<string, long>();
        await Restart(
            static () => { }, options => options.OnImplicitGap = (name, gap) => Task.FromResult(notified[name] = gap.CompactedRevision));
        await Recorder.Until("no gap is open", () => notified.ContainsKey(CommitStream.KeysUnder + "guids/") && Failures("") is []);
        Assert.DoesNotContain(CommitStream.KeysUnder + "jobs/", notified.Keys);
    }

    private Task StartCopying(params string[] grains)
    {
        Array.ForEach(grains, grain => ScriptOf(grain).OnSubscribed = handle => handle.ResumeAsync(OnCommit));
        return Start();
    }

    private Task OnCommit(Commit commit, StreamSequenceToken? token)
    {
        foreach (var change in _isDown ? throw new IOException("The test makes this handler fail.") : commit.Events)
        {
            if (change.Type == Event.Types.EventType.Put)
            {
                _copy[change.Kv.Key.ToStringUtf8()] = change.Kv.Value.ToStringUtf8();
            }
            else
            {
                _copy.TryRemove(change.Kv.Key.ToStringUtf8(), out _);
            }
        }

        return Task.CompletedTask;
    }

    private List<SubscriptionStatus> Failures(string subscriber) =>
    [
        .. Agent.Report().List(new() { Limit = 1000, SubscriberPrefix = Bytes(subscriber) }, "member").Subscriptions
            .Where(static one => one.Failures > 0),
    ];

    private async Task<SubscriptionStatus> Failing(string subscriber)
    {
        List<SubscriptionStatus> failures = [];
        await Recorder.Until($"{subscriber} is failing", () => (failures = Failures(subscriber)).Count > 0);
        return failures[0];
    }

    public sealed class OnReplicas() : GapTests(separate: null);

    public sealed class OnGranary() : GapTests(Product.Granary)
    {
        [Fact]
        public async Task After_a_restore_a_subscriber_of_one_key_receives_its_restored_value_and_the_lost_keys_are_listed()
        {
            await StartCopying("kept");
            Store.Put([.. "new"u8], "jobs/kept");
            await Recorder.Until("the key is copied", () => Copy == "jobs/kept=new");

            await Remote.Replace(() => Store.Put([.. "old"u8], "jobs/kept"));

            await Recorder.Until("the copy is current", () => Copy == "jobs/kept=old");
            await Failing("scripted/*");
        }
    }

    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public sealed class OnEtcd() : GapTests(Product.Etcd);
}
