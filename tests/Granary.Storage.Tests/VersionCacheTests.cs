using CsCheck;
using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Caches;
using Granary.Storage.Stores.Memory;
using Granary.Storage.Stores.Rocks;
using Granary.TestSupport;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Storage.Tests;

/// <summary>The cache of the large versions that a watcher with <c>prev_kv</c> reads twice.</summary>
public sealed class VersionCacheTests : IDisposable
{
    private const int CapacityBytes = 64 << 10;
    private const int Large = 2000;

    private readonly FakeTimeProvider _time = new();
    private readonly BlockCache _blocks;

    public VersionCacheTests() => _blocks = new BlockCache(CapacityBytes, _time);

    public void Dispose() => _blocks.Dispose();

    [Fact]
    public void An_event_with_its_previous_version_takes_one_lookup_also_for_watchers_at_different_positions()
    {
        const int Events = 100;
        const int Distance = 30;
        var store = new CountingStore(_blocks.Versions);
        using var replica = new Replica(store);
        var history = new History(replica);
        for (var i = 0; i < Events + Distance; i++)
        {
            history.Write(Put(key: i % 5, content: i, Large));
        }

        for (var i = 0; i < Events + Distance; i++)
        {
            EventAt(replica, 2 + i);
            if (i >= Distance)
            {
                EventAt(replica, 2 + i - Distance);
            }
        }

        Assert.Equal((2 * Events) + Distance, store.HistoryLookups);

        // Each watcher has used one entry for each key.
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.InRange(CapacityBytes - _blocks.BlockBytes, 10 * Large, 11 * Large);
    }

    // The keys exceed the cache, the samples share it, and each reading finds the entries of the one before.
    [Fact]
    public void Events_are_as_the_model_says_whatever_is_cached()
    {
        var key = Gen.OneOf(Gen.Int[0, 2], Gen.Int[0, 30]);
        var write = Gen.Frequency(
            (8, Gen.Select(key, Gen.Int, Gen.Int[500, 7000], static (key, content, bytes) => (IMessage)Put(key, content, bytes))),
            (1, key.Select(static key => (IMessage)new DeleteRangeRequest { Key = ByteString.CopyFrom(NumberedValues.Key(key)) })));
        write.Array[30].Array[4].Seeded().Sample(
            rounds =>
            {
                using var replica = new Replica(new CountingStore(_blocks.Versions));
                var history = new History(replica);
                foreach (var writes in rounds)
                {
                    Array.ForEach(writes, history.Write);
                    history.MustTellEventsAlike();
                }
            },
            iter: Tier.Count(quick: 20, full: 200),
            threads: 2);
    }

    [Fact]
    public void Another_history_with_the_same_keys_and_revisions_gets_none_of_the_cached_versions()
    {
        using var first = WithOverwrittenKey(content: 1);
        using var second = WithOverwrittenKey(content: 2);
        var expected = NumberedValues.Value(2, Large);
        EventAt(first, revision: 2);
        Assert.Equal(expected, EventAt(second, revision: 3).PrevKv.Value);

        using var copied = second.View();
        first.Replace(store => ReplicaCopy.Fill(store, ReplicaCopy.Chunks(copied.Snapshot)));
        Assert.Equal(expected, EventAt(first, revision: 3).PrevKv.Value);
    }

    [Fact]
    public void The_cache_takes_its_memory_from_the_block_cache_until_it_is_hardly_used()
    {
        for (var round = 0; round < 2; round++)
        {
            for (var key = 0; key < 100; key++)
            {
                _blocks.Versions.Put(owner: 1, NumberedValues.Key(key), modRevision: 1, end: 2, new byte[Large]);
                _time.Advance(TimeSpan.FromSeconds(1));
            }

            Assert.InRange(_blocks.BlockBytes, CapacityBytes / 4, CapacityBytes / 3);

            for (var second = 0; second < 5; second++)
            {
                _blocks.Versions.Put(owner: 1, "rare"u8, modRevision: 1, end: 2, new byte[100]);
                _time.Advance(TimeSpan.FromSeconds(1));
            }

            Assert.Equal(CapacityBytes, _blocks.BlockBytes);
            Assert.Null(_blocks.Versions.Read(owner: 1, NumberedValues.Key(99), end: 2, state: 0, static (_, _) => string.Empty));
        }
    }

    [Fact]
    public void A_store_on_disk_has_the_cache()
    {
        using var place = new StorePlace(onDisk: true);
        using var store = place.Open();
        Assert.NotNull(store.Versions);
    }

    [Fact]
    public void A_store_in_memory_shares_its_values_with_events_instead()
    {
        using var replica = new Replica(new MemoryStore());
        var history = new History(replica);
        history.Write(Put(key: 0, content: 1, Large));
        history.Write(Put(key: 0, content: 2, Large));

        history.MustTellEventsAlike();
        Assert.True(EventAt(replica, revision: 2).Kv.Value.Span.Overlaps(EventAt(replica, revision: 3).PrevKv.Value.Span));
    }

    private static PutRequest Put(int key, int content, int bytes) =>
        new() { Key = ByteString.CopyFrom(NumberedValues.Key(key)), Value = ByteString.CopyFrom(NumberedValues.Value(content, bytes)) };

    private static Event EventAt(Replica replica, long revision)
    {
        using var view = replica.View();
        return view.ReadEvent(view.Events(revision, revision).Single(), withPrevious: true);
    }

    private Replica WithOverwrittenKey(int content)
    {
        var replica = new Replica(new CountingStore(_blocks.Versions));
        var history = new History(replica);
        history.Write(Put(key: 0, content, Large));
        history.Write(Put(key: 0, content: 0, Large));
        return replica;
    }

    private sealed class CountingStore(VersionCache versions) : DelegatingStore, IStore
    {
        public VersionCache? Versions => versions;

        public int HistoryLookups { get; private set; }

        public override IStoreSnapshot Snapshot() => new CountingSnapshot(base.Snapshot(), this);

        private sealed class CountingSnapshot(IStoreSnapshot snapshot, CountingStore store) : DelegatingSnapshot(snapshot)
        {
            protected override void OnRead(Family family)
            {
                if (family == Family.History)
                {
                    store.HistoryLookups++;
                }
            }
        }
    }
}
