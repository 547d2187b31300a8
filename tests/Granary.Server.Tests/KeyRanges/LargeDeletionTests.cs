using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Granary.Protos;
using Granary.Settings;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.KeyRanges;

/// <summary>A deletion of many keys is atomic at one revision like any other, and does not block other requests.</summary>
public sealed class LargeDeletionTests
{
    private const int Many = 100_000;
    private const int KeysPerTxn = 100;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(false, "")]
    [InlineData(true, "")]
    [InlineData(true, "k050000")]
    public async Task A_large_deletion_has_one_revision_for_watchers_and_does_not_block_writes(bool byLease, string split)
    {
        await using var server = await InProcessServer.Start(Cancellation, options => options with
        {
            Engine = Engine.Embedded,
            InitialRangeSplits = split.Length > 0 ? [split] : [],
        });
        var leases = new Lease.LeaseClient(server.Channel);
        await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 }, cancellationToken: Cancellation);
        await Fill(server, Many);
        using var whole = await Watch(server, fragment: false);
        using var inFragments = await Watch(server, fragment: true);

        using var done = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var slowest = TimeSpan.Zero;
        var beside = 0;
        var putting = Task.Run(async () =>
        {
            while (!done.IsCancellationRequested)
            {
                var start = Stopwatch.GetTimestamp();
                await server.Kv.PutAsync(new PutRequest { Key = Bytes("other") }, cancellationToken: Cancellation);
                slowest = TimeSpan.FromTicks(Math.Max(slowest.Ticks, Stopwatch.GetElapsedTime(start).Ticks));
                beside += server.Replica.HasBulkDeletions ? 1 : 0;
            }
        }, Cancellation);
        var begin = Stopwatch.GetTimestamp();
        var revision = byLease
            ? (await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 7 }, cancellationToken: Cancellation)).Header.Revision
            : (await server.Kv.DeleteRangeAsync(All, cancellationToken: Cancellation)).Header.Revision;
        var took = Stopwatch.GetElapsedTime(begin);

        // While the keys are being removed from the store, none is visible, and all remain readable at earlier revisions.
        Assert.Equal(0, (await server.Kv.RangeAsync(Count(0), cancellationToken: Cancellation)).Count);
        Assert.Equal(0, (await server.Kv.RangeAsync(Count(revision), cancellationToken: Cancellation)).Count);
        Assert.Equal(Many, (await server.Kv.RangeAsync(Count(revision - 1), cancellationToken: Cancellation)).Count);
        var lease = await leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = 7, Keys = true }, cancellationToken: Cancellation);
        Assert.Equal((byLease ? 0 : 600, 0), (lease.GrantedTTL, lease.Keys.Count));
        MustBeTheDeletion(Assert.Single(await ReadAll(whole)).Events, revision);
        var fragments = await ReadAll(inFragments);
        Assert.True(fragments.Count > 1, "a response of so many events was not split");
        Assert.All(fragments, fragment => Assert.Equal(!ReferenceEquals(fragment, fragments[^1]), fragment.Fragment));
        MustBeTheDeletion([.. fragments.SelectMany(fragment => fragment.Events)], revision);

        await Eventually.Holds("all have left the store", () => Task.FromResult(!server.Replica.HasBulkDeletions), Generous, Cancellation);
        await done.CancelAsync();
        await putting;
        Assert.Equal(Many, (await server.Kv.RangeAsync(Count(revision - 1), cancellationToken: Cancellation)).Count);
        TestContext.Current.TestOutputHelper!.WriteLine($"deleting took {took.TotalMilliseconds:F0} ms, the slowest put meanwhile {slowest.TotalMilliseconds:F0} ms");
        Assert.True(beside > 0, "no put went through while the keys left the store");
    }

    [Theory]
    [InlineData("")]
    [InlineData("k002500")]
    public async Task Large_deletions_with_concurrent_writes_lose_nothing_and_report_exact_counts(string split)
    {
        const int Keys = 5_000;
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { InitialRangeSplits = split.Length > 0 ? [split] : [] });
        var leases = new Lease.LeaseClient(server.Channel);
        using var watch = await Watch(server, fragment: false, puts: true);
        var seed = Seeds.Next();
        var deletions = new ConcurrentDictionary<long, long>();
        var last = 0L;
        for (var round = 0; round < 6; round++)
        {
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 }, cancellationToken: Cancellation);
            await Fill(server, Keys);
            using var deleted = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
            var writing = Enumerable.Range(0, 4).Select(i => Task.Run(async () =>
            {
                var random = new Random(seed + i);
                while (!deleted.IsCancellationRequested)
                {
                    var key = Bytes(Name(random.Next(Keys)));
                    await (random.Next(3) == 0
                        ? server.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = key }, cancellationToken: Cancellation).ResponseAsync
                        : (Task)server.Kv.PutAsync(new PutRequest { Key = key }, cancellationToken: Cancellation).ResponseAsync);
                }
            }, Cancellation)).ToArray();
            if (round % 2 == 0)
            {
                var response = await server.Kv.DeleteRangeAsync(All, cancellationToken: Cancellation);
                deletions[response.Header.Revision] = response.Deleted;
            }

            await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 7 }, cancellationToken: Cancellation);
            await deleted.CancelAsync();
            await Task.WhenAll(writing);
            last = (await server.Kv.PutAsync(new PutRequest { Key = Bytes("k-last") }, cancellationToken: Cancellation)).Header.Revision;
        }

        // The watcher's events account for every change.
        var seen = new SortedDictionary<string, long>(StringComparer.Ordinal);
        var perRevision = new Dictionary<long, long>();
        for (var at = 0L; at < last;)
        {
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            foreach (var change in watch.ResponseStream.Current.Events)
            {
                at = change.Kv.ModRevision;
                if (change.Type == Event.Types.EventType.Put)
                {
                    seen[change.Kv.Key.ToStringUtf8()] = at;
                }
                else
                {
                    Assert.True(seen.Remove(change.Kv.Key.ToStringUtf8()), "a key went that was not there");
                    perRevision[at] = perRevision.GetValueOrDefault(at) + 1;
                }
            }
        }

        Assert.All(deletions, deletion => Assert.Equal(deletion.Value, perRevision[deletion.Key]));
        var all = await server.Kv.RangeAsync(new RangeRequest { Key = All.Key, RangeEnd = All.RangeEnd }, cancellationToken: Cancellation);
        Assert.Equal(seen.Select(entry => (entry.Key, entry.Value)), all.Kvs.Select(pair => (pair.Key.ToStringUtf8(), pair.ModRevision)));
        Assert.DoesNotContain(all.Kvs, pair => pair.Lease != 0);
        await Eventually.Holds("no latch is left", () => Task.FromResult(server.Latches.Count == 0), TimeSpan.FromMinutes(1), Cancellation);
    }

    [Fact]
    public async Task A_watcher_gets_the_previous_values_of_a_large_deletion()
    {
        const int Keys = 10_000;
        await using var server = await InProcessServer.Start(Cancellation);
        var leases = new Lease.LeaseClient(server.Channel);
        await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 }, cancellationToken: Cancellation);
        await Fill(server, Keys);
        using var watch = await Watch(server, fragment: false, prevKv: true);
        using var without = await Watch(server, fragment: false);
        var revision = (await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 7 }, cancellationToken: Cancellation)).Header.Revision;
        var again = await server.Kv.PutAsync(new PutRequest { Key = Bytes(Name(0)) }, cancellationToken: Cancellation);
        await server.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes(Name(0)) }, cancellationToken: Cancellation);

        var events = (await ReadAll(watch, Keys + 1)).SelectMany(response => response.Events).ToList();
        Assert.All(events.Take(Keys), change => Assert.Equal(
            (revision, Bytes("v"), 7, change.Kv.Key),
            (change.Kv.ModRevision, change.PrevKv.Value, change.PrevKv.Lease, change.PrevKv.Key)));
        Assert.Equal((revision + 2, again.Header.Revision), (events[Keys].Kv.ModRevision, events[Keys].PrevKv.ModRevision));
        Assert.DoesNotContain((await ReadAll(without, Keys + 1)).SelectMany(response => response.Events), change => change.PrevKv is not null);
    }

    [Fact]
    public async Task A_txn_that_is_too_large_for_the_log_does_not_fail_its_batch()
    {
        const int LargeValues = 40;
        await using var server = await InProcessServer.Start(Cancellation, options => options with { Engine = Engine.Embedded });
        var value = ByteString.CopyFrom(new byte[1_400_000]);
        for (var i = 0; i < LargeValues; i++)
        {
            await server.Kv.PutAsync(new PutRequest { Key = Bytes(Name(i)), Value = value }, cancellationToken: Cancellation);
        }

        // The request is small, but it writes each of the values again.
        var tooLarge = new TxnRequest
        {
            Success =
            {
                Enumerable.Range(0, LargeValues).Select(
                    i => new RequestOp { RequestPut = new PutRequest { Key = Bytes(Name(i)), IgnoreValue = true } }),
            },
        };
        using var counters = new Counters(server);
        var latch = server.Latches.Open(TimeSpan.FromMinutes(5));
        await server.Writer().Latch(latch, Cancellation);
        var calls = new List<Task<long>>();
        for (var i = 0; i < 7; i++)
        {
            calls.Add(i == 3
                ? Revision(server.Kv.TxnAsync(tooLarge, cancellationToken: Cancellation).ResponseAsync, txn => txn.Header)
                : Revision(
                    server.Kv.PutAsync(new PutRequest { Key = Bytes("small" + i) }, cancellationToken: Cancellation).ResponseAsync,
                    put => put.Header));
            await Eventually.Holds(
                "it waits", () => Task.FromResult(counters["granary.writes.queued"] == calls.Count), Generous, Cancellation);
        }

        await server.Writer().Release(latch);
        var error = await Assert.ThrowsAsync<RpcException>(() => calls[3]);
        Assert.Equal((StatusCode.InvalidArgument, "etcdserver: request is too large"), (error.StatusCode, error.Status.Detail));
        calls.RemoveAt(3);
        Assert.Equal(Enumerable.Range(LargeValues + 2, 6).Select(revision => (long)revision), await Task.WhenAll(calls));
        var unchanged = await server.Kv.RangeAsync(new RangeRequest { Key = Bytes(Name(0)) }, cancellationToken: Cancellation);
        Assert.Equal(1, Assert.Single(unchanged.Kvs).Version);

        static async Task<long> Revision<T>(Task<T> call, Func<T, ResponseHeader> header) => header(await call).Revision;
    }

    private static DeleteRangeRequest All { get; } = new() { Key = Bytes("k"), RangeEnd = Bytes("l") };

    private static RangeRequest Count(long revision) => new() { Key = All.Key, RangeEnd = All.RangeEnd, CountOnly = true, Revision = revision };

    private static async Task Fill(InProcessServer server, int count)
    {
        var next = -1;
        await Task.WhenAll(Enumerable.Range(0, 16).Select(async _ =>
        {
            for (var txn = Interlocked.Increment(ref next); txn < count / KeysPerTxn; txn = Interlocked.Increment(ref next))
            {
                var puts = Enumerable.Range(txn * KeysPerTxn, KeysPerTxn)
                    .Select(i => new RequestOp { RequestPut = new PutRequest { Key = Bytes(Name(i)), Value = Bytes("v"), Lease = 7 } });
                await server.Kv.TxnAsync(new TxnRequest { Success = { puts } }, cancellationToken: Cancellation);
            }
        }));
    }

    private static async Task<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> Watch(InProcessServer server, bool fragment, bool puts = false, bool prevKv = false)
    {
        var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        var create = new WatchCreateRequest { Key = All.Key, RangeEnd = All.RangeEnd, Fragment = fragment, PrevKv = prevKv };
        if (!puts)
        {
            create.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        }

        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation) && watch.ResponseStream.Current.Created);
        return watch;
    }

    private static async Task<List<WatchResponse>> ReadAll(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> watch, int count = Many)
    {
        var responses = new List<WatchResponse>();
        for (var events = 0; events < count; events += responses[^1].Events.Count)
        {
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            responses.Add(watch.ResponseStream.Current);
        }

        return responses;
    }

    private static void MustBeTheDeletion(IReadOnlyList<Event> events, long revision)
    {
        Assert.Equal(Enumerable.Range(0, Many).Select(Name), events.Select(change => change.Kv.Key.ToStringUtf8()));
        Assert.All(events, change => Assert.Equal((Event.Types.EventType.Delete, revision), (change.Type, change.Kv.ModRevision)));
    }

    // Long enough that the events of all keys exceed one message.
    private static string Name(int i) => $"k{i:D6}/one-of-very-many";

    /// <summary>Measures the managed heap, which all tests in the process share.</summary>
    [Collection(AloneInProcess.Name)]
    [Trait(Tier.Name, Tier.Full)]
    public sealed class Memory
    {
        [Theory]
        [InlineData(false)]
        [InlineData(true)]
        public async Task Deleting_large_values_holds_none_of_them_in_memory(bool byLease)
        {
            const int Keys = 3_000;
            const int ValueBytes = 100_000;
            const int SampleBytes = 16 << 20;
            const long Bound = (long)Keys * ValueBytes / 5;
            await using var server = await InProcessServer.Start(Cancellation, options => options with { Engine = Engine.Embedded });
            var leases = new Lease.LeaseClient(server.Channel);
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 }, cancellationToken: Cancellation);
            var value = ByteString.CopyFrom(new byte[ValueBytes]);
            var next = -1;
            await Task.WhenAll(Enumerable.Range(0, 4).Select(async _ =>
            {
                for (var i = Interlocked.Increment(ref next); i < Keys; i = Interlocked.Increment(ref next))
                {
                    await server.Kv.PutAsync(
                        new PutRequest { Key = Bytes(Name(i)), Value = value, Lease = 7 }, cancellationToken: Cancellation);
                }
            }));
            using var watch = await Watch(server, fragment: false);
            var before = GC.GetTotalMemory(forceFullCollection: true);
            var most = before;
            using var done = new CancellationTokenSource();
            var sampling = Task.Run(() =>
            {
                while (!done.IsCancellationRequested)
                {
                    // Only live objects count: how much garbage the collector tolerates depends on the tests that ran before.
                    if (GC.GetTotalMemory(forceFullCollection: false) >= Math.Min(most + SampleBytes, before + Bound))
                    {
                        GC.Collect();
                        most = Math.Max(most, GC.GetGCMemoryInfo(GCKind.FullBlocking).PromotedBytes);
                    }

                    Thread.Yield();
                }
            }, Cancellation);
            _ = byLease
                ? (await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 7 }, cancellationToken: Cancellation)).Header
                : (await server.Kv.DeleteRangeAsync(All, cancellationToken: Cancellation)).Header;
            await Eventually.Holds(
                "all have left the store", () => Task.FromResult(!server.Replica.HasBulkDeletions), Generous, Cancellation);
            Assert.Equal(Keys, (await ReadAll(watch, Keys)).Sum(response => response.Events.Count));
            await done.CancelAsync();
            await sampling;

            // All values together are five times this bound.
            var grown = most - before;
            TestContext.Current.TestOutputHelper!.WriteLine($"memory grew by {grown >> 20} MiB");
            Assert.True(grown < Bound, $"memory grew by {grown >> 20} MiB");
        }
    }
}
