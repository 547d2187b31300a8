using System.Diagnostics;
using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Durability.Tests;

/// <summary>Leases across a SIGKILL and restart of the server.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class LeaseSigkillTests
{
    private const int Leases = 100;
    // Long enough for a busy machine to renew in time.
    private const int TtlSeconds = 10;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Every_lease_survives_with_its_full_TTL_and_expires_unless_renewed()
    {
        await using var server = await Subject.Start(Cancellation);
        var leases = new Lease.LeaseClient(server.Channel);
        var kv = new KV.KVClient(server.Channel);
        await Task.WhenAll(Enumerable.Range(1, Leases).Select(async id =>
        {
            await leases.LeaseGrantAsync(
                new LeaseGrantRequest { ID = id, TTL = id == Leases ? 500 : TtlSeconds }, cancellationToken: Cancellation);
            await kv.PutAsync(new PutRequest { Key = Key(id), Lease = id }, cancellationToken: Cancellation);
        }));

        // Little of their TTL remains when the server is killed.
        await Eventually.Holds(
            "the first one has used up half of its time",
            async () => (await TimeToLive(leases, 1)).TTL < TtlSeconds / 2,
            Generous,
            Cancellation);
        var revision = (await kv.RangeAsync(All, cancellationToken: Cancellation)).Header.Revision;
        await server.Kill(Cancellation);
        var restart = Stopwatch.GetTimestamp();
        await server.StartAgain(Cancellation);
        leases = new Lease.LeaseClient(server.Channel);
        kv = new KV.KVClient(server.Channel);

        using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = Bytes("lease/"),
                    RangeEnd = Bytes("lease0"),
                    StartRevision = revision + 1,
                    Filters = { WatchCreateRequest.Types.FilterType.Noput },
                },
            },
            Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));

        // One of the short leases keeps being renewed.
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var renewing = Renew(leases, 1, ended.Token);
        for (var left = Leases - 2; left > 0;)
        {
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            Assert.True(Stopwatch.GetElapsedTime(restart) >= TimeSpan.FromSeconds(TtlSeconds), "a lease did not get its full time again");
            left -= watch.ResponseStream.Current.Events.Count;
        }

        var alive = await kv.RangeAsync(All, cancellationToken: Cancellation);
        Assert.Equal([Key(1), Key(Leases)], alive.Kvs.Select(pair => pair.Key));
        Assert.Equal([Key(Leases)], (await TimeToLive(leases, Leases)).Keys);
        await ended.CancelAsync();
        await renewing;
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
        Assert.Equal(Key(1), Assert.Single(watch.ResponseStream.Current.Events).Kv.Key);
    }

    [Fact]
    public async Task An_acknowledged_revocation_of_many_keys_is_complete_after_a_kill()
    {
        const int Keys = 20_000;
        const int KeysPerTxn = 100;
        await using var server = await Subject.Start(Cancellation);
        for (var round = 0; round < 3; round++)
        {
            var leases = new Lease.LeaseClient(server.Channel);
            var kv = new KV.KVClient(server.Channel);
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 }, cancellationToken: Cancellation);
            var next = -1;
            await Task.WhenAll(Enumerable.Range(0, 8).Select(async _ =>
            {
                for (var txn = Interlocked.Increment(ref next); txn < Keys / KeysPerTxn; txn = Interlocked.Increment(ref next))
                {
                    var puts = Enumerable.Range(txn * KeysPerTxn, KeysPerTxn).Select(
                        i => new RequestOp { RequestPut = new PutRequest { Key = Bytes($"lease/{i:D5}"), Lease = 7 } });
                    await kv.TxnAsync(new TxnRequest { Success = { puts } }, cancellationToken: Cancellation);
                }
            }));
            var revision = (await leases.LeaseRevokeAsync(
                new LeaseRevokeRequest { ID = 7 }, cancellationToken: Cancellation)).Header.Revision;

            // One of them is created again immediately.
            var again = await kv.PutAsync(new PutRequest { Key = Bytes("lease/10000") }, cancellationToken: Cancellation);
            Assert.Equal(revision + 1, again.Header.Revision);
            await server.Kill(Cancellation);
            await server.StartAgain(Cancellation);

            kv = new KV.KVClient(server.Channel);
            Assert.Equal(Bytes("lease/10000"), Assert.Single((await kv.RangeAsync(All, cancellationToken: Cancellation)).Kvs).Key);
            var before = All.Clone();
            (before.Revision, before.CountOnly) = (revision - 1, true);
            Assert.Equal(Keys, (await kv.RangeAsync(before, cancellationToken: Cancellation)).Count);
            using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
            var create = new WatchCreateRequest { Key = All.Key, RangeEnd = All.RangeEnd, StartRevision = revision, PrevKv = true };
            await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, Cancellation);
            var events = new List<Event>();
            while (events.Count < Keys + 1)
            {
                Assert.True(await watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
                events.AddRange(watch.ResponseStream.Current.Events);
            }

            Assert.Equal(Enumerable.Range(0, Keys).Select(i => Bytes($"lease/{i:D5}")), events.Take(Keys).Select(change => change.Kv.Key));
            Assert.All(events.Take(Keys), change => Assert.Equal(
                (Event.Types.EventType.Delete, revision, 7), (change.Type, change.Kv.ModRevision, change.PrevKv.Lease)));
            Assert.Equal((Event.Types.EventType.Put, revision + 1), (events[^1].Type, events[^1].Kv.ModRevision));
            await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = All.Key, RangeEnd = All.RangeEnd }, cancellationToken: Cancellation);
        }
    }

    [Fact]
    public async Task An_expiry_or_deletion_of_more_keys_than_fit_a_record_has_one_revision()
    {
        const int Keys = 600_000;
        const int KeysPerTxn = 5_000;
        await using var server = await Subject.Start(Cancellation, $"--max-txn-ops={KeysPerTxn}");
        var leases = new Lease.LeaseClient(server.Channel);
        await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = TtlSeconds }, cancellationToken: Cancellation);
        using var filled = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var renewing = Renew(leases, 7, filled.Token);
        var last = await Fill(7);
        await filled.CancelAsync();
        await renewing;
        await Eventually.Holds("the lease has expired", async () => (await leases.LeaseTimeToLiveAsync(
            new LeaseTimeToLiveRequest { ID = 7 }, cancellationToken: Cancellation)).TTL == -1, Generous, Cancellation);
        await MustBeGoneAt(last + 1);
        await server.Kill(Cancellation);
        await server.StartAgain(Cancellation);
        await MustBeGoneAt(last + 1);

        last = await Fill(0);
        var deleted = await new KV.KVClient(server.Channel)
            .DeleteRangeAsync(new DeleteRangeRequest { Key = All.Key, RangeEnd = All.RangeEnd }, cancellationToken: Cancellation);
        Assert.Equal((Keys, last + 1), (deleted.Deleted, deleted.Header.Revision));
        await server.Kill(Cancellation);
        await server.StartAgain(Cancellation);
        await MustBeGoneAt(last + 1);

        async Task<long> Fill(long lease)
        {
            var kv = new KV.KVClient(server.Channel);
            var next = -1;
            var revisions = await Task.WhenAll(Enumerable.Range(0, 2).Select(async _ =>
            {
                var revision = 0L;
                for (var txn = Interlocked.Increment(ref next); txn < Keys / KeysPerTxn; txn = Interlocked.Increment(ref next))
                {
                    var puts = Enumerable.Range(txn * KeysPerTxn, KeysPerTxn)
                        .Select(i => new RequestOp { RequestPut = new PutRequest { Key = Bytes($"lease/{i:D100}"), Lease = lease } });
                    revision = (await kv.TxnAsync(new TxnRequest { Success = { puts } }, cancellationToken: Cancellation)).Header.Revision;
                }

                return revision;
            }));
            return revisions.Max();
        }

        async Task MustBeGoneAt(long revision)
        {
            var count = All.Clone();
            count.CountOnly = true;
            var now = await new KV.KVClient(server.Channel).RangeAsync(count, cancellationToken: Cancellation);
            Assert.Equal((revision, 0), (now.Header.Revision, now.Count));
            count.Revision = revision - 1;
            Assert.Equal(Keys, (await new KV.KVClient(server.Channel).RangeAsync(count, cancellationToken: Cancellation)).Count);
        }
    }

    private static RangeRequest All { get; } = new() { Key = Bytes("lease/"), RangeEnd = Bytes("lease0") };

    private static async Task<LeaseTimeToLiveResponse> TimeToLive(Lease.LeaseClient leases, long id) =>
        await leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = id, Keys = true }, cancellationToken: Cancellation);

    /// <summary>Renews a lease repeatedly, one tick after each response.</summary>
    private static async Task Renew(Lease.LeaseClient leases, long id, CancellationToken cancellationToken)
    {
        using var stream = leases.LeaseKeepAlive(cancellationToken: Cancellation);
        using var ticks = new PeriodicTimer(TimeSpan.FromMilliseconds(100));
        while (!cancellationToken.IsCancellationRequested)
        {
            await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id }, Cancellation);
            Assert.True(await stream.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            Assert.Equal(TtlSeconds, stream.ResponseStream.Current.TTL);
            await ticks.WaitForNextTickAsync(Cancellation);
        }
    }

    private static ByteString Key(long id) => Bytes($"lease/{id:D3}");
}
