using System.Collections.Concurrent;
using Granary.Streams.Reading;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers.Streams.Common;
using Orleans.Serialization;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Streams.Tests;

/// <summary>Orleans' subscription API, for a grain and for a client.</summary>
public abstract class SubscriptionTests(Product? separate) : SiloTest(separate)
{
    public static TheoryData<bool> GrainAndClient => [true, false];

    // An application serves only its own services.
    private IClusterClient Client =>
        Store is RemoteStore ? Cluster.Silos[0].ServiceProvider.GetRequiredService<IClusterClient>() : Cluster.Client;

    [Theory]
    [MemberData(nameof(GrainAndClient))]
    public async Task A_stream_has_only_its_own_events_from_the_subscription_on(bool isGrain)
    {
        await Start();
        var (key, prefix, all) = (new Recorder(), new Recorder(), new Recorder());
        Store.Put([1], "a/1");
        await As(isGrain, provider => Task.WhenAll(
            provider.GetStream<Commit>(CommitStream.OfKey("a/1")).SubscribeAsync(key),
            provider.GetStream<Commit>(CommitStream.OfPrefix("")).SubscribeAsync(all),
            Stream(provider).SubscribeAsync(prefix)));
        Store.Put([2], "a/1", "b", "a/10");
        Store.Put("a0", ReservedKeys.Default.Subscriptions + "invalid");
        Store.Delete("a/");

        await key.Receives("a/1", "a/1");
        await prefix.Receives("a/1", "a/10", "a/1", "a/10");
        await all.Receives("a/1", "b", "a/10", "a0", "a/1", "a/10");
        Assert.Equal([1, 2], key.Commits.Select(static commit => (int)commit.Events[0].PrevKv.Value[0]));
        Assert.Equal(2, prefix.Commits.Count);
    }

    [Theory]
    [MemberData(nameof(GrainAndClient))]
    public async Task Subscriptions_to_one_stream_are_listed_and_end_independently(bool isGrain)
    {
        await Start();
        await Subscribe("another", "a/");
        var (first, second) = (new Recorder(), new Recorder());
        StreamSubscriptionHandle<Commit>[] handles = [];
        await As(isGrain, async provider =>
        {
            handles = [await Stream(provider).SubscribeAsync(first), await Stream(provider).SubscribeAsync(second)];
            await provider.GetStream<Commit>(CommitStream.OfKey("a/")).SubscribeAsync(new Recorder());
            Assert.Equal(handles.ToHashSet(), (await Stream(provider).GetAllSubscriptionHandles()).ToHashSet());
        });
        Store.Put("a/1");
        await first.Receives("a/1");

        await As(isGrain, async provider =>
        {
            var copy = (await Stream(provider).GetAllSubscriptionHandles()).Single(handles[0].Equals);
            await handles[0].UnsubscribeAsync();
            Assert.Equal([handles[1]], await Stream(provider).GetAllSubscriptionHandles());
            await Assert.ThrowsAsync<InvalidOperationException>(handles[0].UnsubscribeAsync);
            await Assert.ThrowsAsync<InvalidOperationException>(() => copy.ResumeAsync(first));
            await Assert.ThrowsAsync<InvalidOperationException>(() => copy.ResumeAsync(first, new RevisionToken(1)));
        });
        if (isGrain)
        {
            await In("another", _ => Assert.ThrowsAsync<InvalidOperationException>(handles[1].UnsubscribeAsync));
        }

        Store.Put("a/2");
        await second.Receives("a/1", "a/2");
        await first.Receives("a/1");
    }

    [Theory]
    [MemberData(nameof(GrainAndClient))]
    public async Task Resuming_replaces_the_handler_and_a_token_rewinds_without_a_new_event(bool isGrain)
    {
        await Start();
        var (first, second, third) = (new Recorder(), new Recorder(), new Recorder());
        StreamSubscriptionHandle<Commit> handle = null!;
        Store.Put("a/0");
        var start = new RevisionToken(Store.Put("a/1"));
        await As(isGrain, async provider => handle = await Stream(provider).SubscribeAsync(first, start));
        await first.Receives("a/1");

        await As(isGrain, async _ => handle = await handle.ResumeAsync(second));
        Store.Put("a/2");
        await second.Receives("a/2");

        await As(isGrain, async _ => Assert.Equal(handle, await handle.ResumeAsync(third, start)));
        await third.Receives("a/1", "a/2");
        await first.Receives("a/1");
    }

    [Theory]
    [MemberData(nameof(GrainAndClient))]
    public async Task A_bulk_deletion_arrives_completely_in_parts(bool isGrain)
    {
        await Start();
        var (recorder, keys) = (new Recorder(), Keys("a/", 10_000));
        Store.Put([7], keys);
        await As(isGrain, provider => Stream(provider).SubscribeAsync(recorder));
        var revision = Store.Delete("a/");

        await recorder.Receives(keys);
        Assert.Equal([true, true, true, true, true, false], recorder.Commits.Select(static part => part.HasMore));
        Assert.True(recorder.Commits.All(part => part.Revision == revision && part.Events.All(static one => one.PrevKv.Value[0] == 7)));
    }

    [Theory]
    [MemberData(nameof(GrainAndClient))]
    public async Task The_error_handler_can_resume_at_a_later_revision(bool isGrain)
    {
        await Start();
        var compacted = Store.Compact(Store.Put("a/1"));
        var later = new RevisionToken(Store.Put("a/2"));
        var recorder = new Recorder();
        await As(isGrain, provider =>
        {
            recorder.Before = async commit =>
            {
                if (commit is null)
                {
                    await (await Stream(provider).GetAllSubscriptionHandles())[0].ResumeAsync(recorder, later);
                }
            };
            return Stream(provider).SubscribeAsync(recorder, new RevisionToken(compacted - 1));
        });
        await recorder.Receives($"compacted to {compacted}", "a/2");
    }

    [Fact]
    public async Task A_batch_observer_gets_the_waiting_commits_in_one_call()
    {
        await Start();
        var revisions = Array.ConvertAll(Keys("a/", 50), key => Store.Put(key));
        var batches = new BatchRecorder();
        await In("g", grain => StreamOf(grain, "a/").SubscribeAsync(batches, new RevisionToken(revisions[0])));
        await Recorder.Until("a batch", () => !batches.IsEmpty);
        Assert.Equal(revisions, batches.First().Select(static item => item.Token.SequenceNumber));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_handle_and_a_token_can_be_kept_in_grain_state(bool asJson)
    {
        await Start();
        var services = Cluster.Silos[0].ServiceProvider;
        var serializer = asJson
            ? services.GetRequiredService<IGrainStorageSerializer>()
            : new OrleansGrainStorageSerializer(services.GetRequiredService<Serializer>());
        Store.Put("a/0");
        var token = serializer.Serialize<StreamSequenceToken>(new RevisionToken(Store.Put("a/1")));
        var (handle, recorder) = (BinaryData.Empty, new Recorder());
        await In("g", async grain => handle = serializer.Serialize(await StreamOf(grain, "a/").SubscribeAsync(new Recorder())));
        await Deactivate("g");

        await In("g", _ => serializer.Deserialize<StreamSubscriptionHandle<Commit>>(handle)!
            .ResumeAsync(recorder, serializer.Deserialize<StreamSequenceToken>(token)));
        await recorder.Receives("a/1");
    }

    private static IAsyncStream<Commit> Stream(IStreamProvider provider) => provider.GetStream<Commit>(CommitStream.OfPrefix("a/"));

    private Task As(bool isGrain, Func<IStreamProvider, Task> action) => isGrain
        ? In("g", grain => action(grain.GetStreamProvider(CommitStream.ProviderName)))
        : action(Client.GetStreamProvider(CommitStream.ProviderName));

    public sealed class OnReplicas() : SubscriptionTests(separate: null)
    {
        [Theory]
        [MemberData(nameof(GrainAndClient))]
        public async Task A_handler_that_fails_until_after_a_compaction_is_notified_of_exactly_the_gap(bool isGrain)
        {
            await Start();
            var (recorder, errors) = (new Recorder { IsFailing = true }, 0);
            recorder.Before = commit => commit is null && ++errors == 1 ? throw new IOException() : Task.CompletedTask;
            await As(isGrain, provider => Stream(provider).SubscribeAsync(recorder));
            var keys = Keys("a/", 20);
            Array.ForEach(keys, key => Store.Put(new byte[300_000], key));
            await recorder.IsCalled(4);
            var compacted = Store.Compact(Store.Put("a/last"));
            recorder.IsFailing = false;

            await Recorder.Until("the last event", () => recorder.Entries.Contains("a/last"));
            await recorder.Receives([.. keys[..Math.Max(1, recorder.Commits.Count - 1)], $"compacted to {compacted}", "a/last"]);
        }

        [Fact]
        public async Task A_client_of_a_plain_server_leaves_nothing_stored_or_open()
        {
            IsPlain = true;
            await Start();
            var provider = Cluster.Client.GetStreamProvider(CommitStream.ProviderName);
            var recorder = new Recorder();
            var handle = await Stream(provider).SubscribeAsync(recorder);
            Store.Put("a/1");
            await recorder.Receives("a/1");
            await handle.UnsubscribeAsync();
            await Recorder.Until("the cursor is closed", () => CursorCounts.Sum() == 0);
            Assert.Equal(2, Store.Revision);
        }

        [Fact]
        public async Task Invalid_uses_are_rejected()
        {
            await Start();
            var provider = Cluster.Client.GetStreamProvider(CommitStream.ProviderName);
            Assert.Throws<ArgumentException>(static () => CommitStream.OfKey(""));
            Assert.Throws<ArgumentException>(() => provider.GetStream<string>(CommitStream.OfKey("k")));
            Assert.Throws<ArgumentException>(() => provider.GetStream<Commit>("unknown", "k"));
            await Assert.ThrowsAsync<ArgumentException>(() => Stream(provider).SubscribeAsync(new Recorder(), new EventSequenceTokenV2(1)));
            await Assert.ThrowsAsync<NotSupportedException>(() => Stream(provider).SubscribeAsync(new Recorder(), null, "filter"));
            await Assert.ThrowsAsync<InvalidOperationException>(() => Stream(provider).OnNextAsync(new Commit(1, [], null)));
        }
    }

    [Trait(Tier.Name, Tier.Native)]
    public sealed class OnGranary() : SubscriptionTests(Product.Granary);

    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public sealed class OnEtcd() : SubscriptionTests(Product.Etcd);

    private sealed class BatchRecorder : ConcurrentQueue<IList<SequentialItem<Commit>>>, IAsyncBatchObserver<Commit>
    {
        public Task OnNextAsync(IList<SequentialItem<Commit>> items)
        {
            Enqueue(items);
            return Task.CompletedTask;
        }

        public Task OnErrorAsync(Exception ex) => Task.FromException(ex);
    }
}
