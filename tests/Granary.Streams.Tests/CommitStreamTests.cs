using Google.Protobuf;
using Granary.Grains.Hosting;
using Granary.Model;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Memory;
using Granary.Streams.SiloStream;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Streams;
using Orleans.TestingHost;

namespace Granary.Streams.Tests;

/// <summary>Any grain can subscribe to the keyspace through ordinary Orleans streams, from any revision that is not compacted.</summary>
public sealed class CommitStreamTests : IAsyncLifetime
{
    // A tiny feed, so that a late subscriber reads from the store.
    private readonly Replica _replica = new(new MemoryStore(), feedBytes: 4096);
    private readonly AppliedLog _log;
    private InProcessTestCluster? _cluster;

    public CommitStreamTests() => _log = new AppliedLog(_replica);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private IGrainFactory Grains => _cluster!.Client;

    public async ValueTask InitializeAsync()
    {
        var builder = new InProcessTestClusterBuilder(1);
        builder.ConfigureClient(client => client.Services.AddGranarySerialization());
        builder.ConfigureSilo((_, silo) =>
        {
            silo.Services.AddSingleton(_replica).AddGranarySerialization();
            SiloTest.RemoveImplicitSubscribers(silo.AddGranaryStreams());
        });
        _cluster = builder.Build();
        await _cluster.DeployAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _cluster!.DisposeAsync();
        _replica.Dispose();
    }

    [Fact]
    public async Task A_grain_that_was_deactivated_resumes_at_its_token_and_misses_nothing()
    {
        var audit = Grains.GetGrain<IAuditGrain>("a");
        await audit.Follow(2);
        for (var i = 0; i < 300; i++)
        {
            Put($"k{i}");
            if (i is 100 or 200)
            {
                await WaitForEntries(audit, i);
                await audit.Deactivate();
            }
        }

        await WaitForEntries(audit, 300);
        Assert.Equal(Enumerable.Range(0, 300).Select(i => $"{i + 2} k{i}"), await audit.Entries());
        Assert.True(await audit.Activations() >= 2, "the grain was never deactivated");
        Assert.Empty(await audit.Errors());
    }

    [Fact]
    public async Task A_grain_can_start_at_any_revision_that_is_not_compacted()
    {
        for (var i = 0; i < 1000; i++)
        {
            Put($"k{i}");
        }

        Assert.Null(_replica.Feed.Read(500, 1));
        var early = Grains.GetGrain<IAuditGrain>("early");
        var late = Grains.GetGrain<IAuditGrain>("late");
        await early.Follow(2);
        await late.Follow(900);
        Put("last");
        await WaitForEntries(early, 1001);
        await WaitForEntries(late, 103);
        Assert.Equal("2 k0", (await early.Entries())[0]);
        Assert.Equal("900 k898", (await late.Entries())[0]);
        Assert.Equal("1002 last", (await late.Entries())[^1]);
    }

    [Fact]
    public void A_large_commit_in_history_is_unlisted_and_its_neighbors_are_complete()
    {
        using var store = new TestStore(replicas: 1);
        store.Put("before");
        store.Put(SiloTest.Keys("a/", 4097));
        store.Put(SiloTest.Keys("b/", 4096));
        store.Put("after");
        var commits = SiloCommits.Read(store.Replicas[0], 1)!.Concat(SiloCommits.Read(store.Replicas[0], 4)!);
        Assert.Equal(
            [(2L, 1, true), (3L, 0, false), (4L, 4096, true)],
            commits.Select(static commit => (commit.Revision, commit.Events.Count, commit.Unlisted is null)));
    }

    [Fact]
    public async Task An_application_cannot_subscribe_to_the_watch_stream()
    {
        var silo = _cluster!.Silos[0];
        var provider = silo.ServiceProvider.GetRequiredService<IClusterClient>().GetStreamProvider(CommitStream.WatchProviderName);
        var stream = provider.GetStream<Commit>(CommitStream.WatchesOf(silo.SiloAddress));
        await Assert.ThrowsAsync<InvalidOperationException>(() => stream.SubscribeAsync(new Recorder()));
    }

    [Fact]
    public void Only_a_token_before_the_compacted_revision_is_a_cache_miss()
    {
        for (var i = 0; i < 100; i++)
        {
            Put("k");
        }

        _log.Apply(new CompactionRecord(50));
        var cache = new CommitCache(_replica);
        var stream = CommitStream.Of(_cluster!.Silos[0].SiloAddress);
        Assert.Throws<QueueCacheMissException>(() => cache.GetCacheCursor(stream, new RevisionToken(49)));
        Assert.Null(SiloCommits.Read(_replica, 49));
        using var cursor = cache.GetCacheCursor(stream, new RevisionToken(50));
        Assert.True(cache.IsFollowed);
        Assert.Equal([50L, 51L], SiloCommits.Read(_replica, 50)!.Take(2).Select(commit => commit.Revision));
    }

    [Fact]
    public async Task A_grain_with_a_compacted_token_gets_an_error_and_then_live_commits()
    {
        for (var i = 0; i < 100; i++)
        {
            Put("k");
        }

        var another = Grains.GetGrain<IAuditGrain>("another");
        await another.Follow(2);
        await WaitForEntries(another, 100);
        _log.Apply(new CompactionRecord(50));
        var audit = Grains.GetGrain<IAuditGrain>("a");
        await audit.Follow(49);
        Put("k");
        await Eventually.Holds("the cache miss is reported", async () => (await audit.Errors()).Count > 0, Generous, Cancellation);
        Assert.Contains(nameof(QueueCacheMissException), await audit.Errors());
        await Eventually.Holds(
            "delivery continues",
            async () =>
            {
                Put("later");
                return (await audit.Entries()).Exists(note => note.EndsWith("later", StringComparison.Ordinal));
            },
            Generous,
            Cancellation);
    }

    [Fact]
    public async Task A_subscription_without_a_token_has_no_gap_after_its_first_commit()
    {
        Put("before");
        var received = new List<long>();
        var stream = _cluster!.Silos[0].ServiceProvider.GetRequiredService<IClusterClient>()
            .GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>(CommitStream.Of(_cluster.Silos[0].SiloAddress));
        var subscription = await stream.SubscribeAsync((commit, _) =>
        {
            lock (received)
            {
                received.Add(commit.Revision);
            }

            return Task.CompletedTask;
        });

        // Orleans decides when the agent picks up the subscription. Earlier puts may be missed, but no later one.
        await Eventually.Holds("a hundred commits have arrived", () => Task.FromResult(PutAndCount() >= 100), Generous, Cancellation);
        await subscription.UnsubscribeAsync();
        lock (received)
        {
            var distinct = received.Distinct().ToList();
            Assert.Equal(Enumerable.Range(0, distinct.Count).Select(i => distinct[0] + i), distinct);
        }

        int PutAndCount()
        {
            Put("after");
            lock (received)
            {
                return received.Count;
            }
        }
    }

    private static Task WaitForEntries(IAuditGrain audit, int count) =>
        Eventually.Holds($"{count} changes are recorded", async () => (await audit.Entries()).Count >= count, Generous, Cancellation);

    private void Put(string key) => _log.Write(new PutRequest { Key = ByteString.CopyFromUtf8(key) }, Cancellation);
}
