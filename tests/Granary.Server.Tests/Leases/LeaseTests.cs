using System.Collections.Concurrent;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Google.Protobuf;
using Granary.Protos;
using Granary.Protos.Concurrency;
using Granary.Settings;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Leases;

/// <summary>Leases across restarts, across several ranges, and under contention.</summary>
public sealed class LeaseTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task No_key_outlives_its_lease_whichever_ranges_write_while_it_is_revoked()
    {
        await using var server = await InProcessServer.Start(
            Cancellation, options => options with { InitialRangeSplits = ["b", "c", "d"] });
        var leases = new Lease.LeaseClient(server.Channel);
        for (var round = 1; round <= Tier.Count(quick: 15, full: 60); round++)
        {
            var lease = (await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = round, TTL = 600 }, cancellationToken: Cancellation)).ID;
            var refused = new ConcurrentQueue<string>();
            var writing = Enumerable.Range(0, 16).Select(async i =>
            {
                for (var n = 0; n < 6; n++)
                {
                    try
                    {
                        var key = Bytes($"{(char)('a' + (i % 4))}{i}.{n % 3}");
                        await (n % 3 == 2
                            ? server.Kv.TxnAsync(Puts(lease, key, Bytes("a"), Bytes("d")), cancellationToken: Cancellation).ResponseAsync
                            : (Task)server.Kv.PutAsync(
                                new PutRequest { Key = key, Lease = lease }, cancellationToken: Cancellation).ResponseAsync);
                    }
                    catch (RpcException exception)
                    {
                        refused.Enqueue($"{exception.StatusCode}: {exception.Status.Detail}");
                    }
                }
            }).ToList();
            await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease }, cancellationToken: Cancellation);
            await Task.WhenAll(writing);
            Assert.All(refused, error => Assert.Equal("NotFound: etcdserver: requested lease not found", error));
            var left = await server.Kv.RangeAsync(
                new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) }, cancellationToken: Cancellation);
            Assert.DoesNotContain(left.Kvs, pair => pair.Lease != 0);
        }

        await Eventually.Holds("no latch is left", () => Task.FromResult(server.Latches.Count == 0), TimeSpan.FromMinutes(1), Cancellation);
    }

    [Fact]
    public async Task A_lease_that_is_revoked_before_its_grant_returns_is_gone()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var leases = new Lease.LeaseClient(server.Channel);
        await Task.WhenAll(Enumerable.Range(1, 2000).Select(async id =>
        {
            var grant = leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 600 }, cancellationToken: Cancellation).ResponseAsync;
            for (var isRevoked = false; !isRevoked;)
            {
                try
                {
                    await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = id }, cancellationToken: Cancellation);
                    isRevoked = true;
                }
                catch (RpcException exception) when (exception.StatusCode == StatusCode.NotFound)
                {
                    // The request arrived before the grant.
                }
            }

            await grant;
        }));
        Assert.Empty((await leases.LeaseLeasesAsync(new LeaseLeasesRequest(), cancellationToken: Cancellation)).Leases);
    }

    [Fact]
    public async Task After_a_restart_every_lease_has_its_full_TTL_and_then_expires()
    {
        var directory = Directory.CreateTempSubdirectory("granary-lease-").FullName;
        ServerOptions Embedded(ServerOptions options) => options with { Engine = Engine.Embedded, DataDirectory = directory };
        await using (var server = await InProcessServer.Start(Cancellation, Embedded))
        {
            var leases = new Lease.LeaseClient(server.Channel);
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 15 }, cancellationToken: Cancellation);
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 2, TTL = 500 }, cancellationToken: Cancellation);
            await server.Kv.PutAsync(new PutRequest { Key = Bytes("short"), Lease = 1 }, cancellationToken: Cancellation);
            await server.Kv.PutAsync(new PutRequest { Key = Bytes("long"), Lease = 2 }, cancellationToken: Cancellation);
        }

        var start = Stopwatch.GetTimestamp();
        await using (var server = await InProcessServer.Start(Cancellation, Embedded))
        {
            var leases = new Lease.LeaseClient(server.Channel);
            var left = await leases.LeaseTimeToLiveAsync(
                new LeaseTimeToLiveRequest { ID = 2, Keys = true }, cancellationToken: Cancellation);
            Assert.Equal((500, "long"), (left.GrantedTTL, Assert.Single(left.Keys).ToStringUtf8()));
            Assert.InRange(left.TTL, 490, 500);
            await Eventually.Holds(
                "the short one ends",
                async () =>
                    (await server.Kv.RangeAsync(new RangeRequest { Key = Bytes("short") }, cancellationToken: Cancellation)).Count == 0,
                Generous,
                Cancellation);
            Assert.True(Stopwatch.GetElapsedTime(start) > TimeSpan.FromSeconds(15), "it did not get its full time");
            Assert.Equal(1, (await server.Kv.RangeAsync(new RangeRequest { Key = Bytes("long") }, cancellationToken: Cancellation)).Count);
        }

        Directory.Delete(directory, recursive: true);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_thousand_clients_get_one_lock_once_each_in_the_order_of_their_keys_and_never_two_at_a_time()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var counters = new Counters(server);
        var locks = new Protos.Concurrency.Lock.LockClient(server.Channel);
        var holders = 0;
        var order = new ConcurrentQueue<long>();
        await Task.WhenAll(Enumerable.Range(1, 1000).Select(async i =>
        {
            var lease = (await new Lease.LeaseClient(server.Channel).LeaseGrantAsync(
                new LeaseGrantRequest { TTL = 600 }, cancellationToken: Cancellation)).ID;
            var held = await locks.LockAsync(new LockRequest { Name = Bytes("one"), Lease = lease }, cancellationToken: Cancellation);
            Assert.Equal(1, Interlocked.Increment(ref holders));
            var own = await server.Kv.RangeAsync(new RangeRequest { Key = held.Key }, cancellationToken: Cancellation);
            order.Enqueue(own.Kvs[0].CreateRevision);
            Interlocked.Decrement(ref holders);
            await locks.UnlockAsync(new UnlockRequest { Key = held.Key }, cancellationToken: Cancellation);
        })).WaitAsync(TimeSpan.FromMinutes(3), Cancellation);
        Assert.Equal(1000, order.Count);
        Assert.Equal(order.Order(), order);
        await Eventually.Holds("no watch is left", () => Task.FromResult(counters["granary.watch.streams"] == 0), Generous, Cancellation);
    }

    [Fact]
    public async Task A_waiter_whose_lease_ends_never_gets_the_lock_and_later_waiters_do()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var locks = new Protos.Concurrency.Lock.LockClient(server.Channel);
        var leases = new Lease.LeaseClient(server.Channel);
        foreach (var id in (long[])[1, 2, 3])
        {
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 600 }, cancellationToken: Cancellation);
        }

        var name = Bytes("l");
        var first = await locks.LockAsync(new LockRequest { Name = name, Lease = 1 }, cancellationToken: Cancellation);
        var second = locks.LockAsync(new LockRequest { Name = name, Lease = 2 }, cancellationToken: Cancellation).ResponseAsync;
        await Waits(server, 2);
        var third = locks.LockAsync(new LockRequest { Name = name, Lease = 3 }, cancellationToken: Cancellation).ResponseAsync;
        await Waits(server, 3);
        await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 2 }, cancellationToken: Cancellation);
        await locks.UnlockAsync(new UnlockRequest { Key = first.Key }, cancellationToken: Cancellation);
        var error = await Assert.ThrowsAsync<RpcException>(() => second.WaitAsync(Generous, Cancellation));
        Assert.Equal("mutex: session is expired", error.Status.Detail);
        Assert.Equal("l/3", (await third.WaitAsync(Generous, Cancellation)).Key.ToStringUtf8());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_waiter_that_cancels_while_its_key_is_being_written_leaves_no_key(bool isElection)
    {
        var waiters = Tier.Count(quick: 25, full: 100);
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { Engine = Engine.Embedded });
        var leases = new Lease.LeaseClient(server.Channel);
        var locks = new Protos.Concurrency.Lock.LockClient(server.Channel);
        var elections = new Election.ElectionClient(server.Channel);
        var holder = await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 3600 }, cancellationToken: Cancellation);
        await locks.LockAsync(new LockRequest { Name = Bytes("l"), Lease = holder.ID }, cancellationToken: Cancellation);

        // The batch has been evaluated when this is recorded, and its flush has not begun.
        CancellationTokenSource? leaving = null;
        var meters = server.Services.GetRequiredService<IMeterFactory>();
        using var listener = new MeterListener
        {
            InstrumentPublished = (instrument, listener) =>
            {
                if (instrument.Meter.Scope == meters && instrument.Name == "granary.batch.requests")
                {
                    listener.EnableMeasurementEvents(instrument);
                }
            },
        };
        listener.SetMeasurementEventCallback<int>((_, _, _, _) => Interlocked.Exchange(ref leaving, null)?.Cancel());
        listener.Start();
        for (var id = 1; id <= waiters; id++)
        {
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 600 }, cancellationToken: Cancellation);
            var revision = server.Replica.State.Revision;
            var leave = leaving = new CancellationTokenSource();
            await Assert.ThrowsAsync<RpcException>(() => isElection
                ? elections.CampaignAsync(
                    new CampaignRequest { Name = Bytes("l"), Lease = id }, cancellationToken: leave.Token).ResponseAsync
                : locks.LockAsync(new LockRequest { Name = Bytes("l"), Lease = id }, cancellationToken: leave.Token).ResponseAsync);
            await Eventually.Holds(
                "its key is put and deleted", () => Task.FromResult(server.Replica.State.Revision == revision + 2), Generous, Cancellation);
        }

        await Waits(server, 1);
    }

    [Fact]
    public async Task Shutdown_fails_lock_and_election_waiters_immediately()
    {
        var server = await InProcessServer.Start(Cancellation);
        using var channel = Channels.To("http://" + server.Channel.Target);
        var locks = new Protos.Concurrency.Lock.LockClient(channel);
        await locks.LockAsync(new LockRequest { Name = Bytes("l") }, cancellationToken: Cancellation);
        var locking = locks.LockAsync(new LockRequest { Name = Bytes("l") }, cancellationToken: Cancellation).ResponseAsync;
        var campaigning = new Election.ElectionClient(channel).CampaignAsync(
            new CampaignRequest { Name = Bytes("l") }, cancellationToken: Cancellation).ResponseAsync;
        await Waits(server, 3);
        var start = Stopwatch.GetTimestamp();
        await server.DisposeAsync();
        Assert.True(Stopwatch.GetElapsedTime(start) < TimeSpan.FromSeconds(9), "the shutdown waited for those who wait");
        Assert.Equal(
            StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => locking.WaitAsync(Generous, Cancellation))).StatusCode);
        Assert.Equal(
            StatusCode.Unavailable,
            (await Assert.ThrowsAsync<RpcException>(() => campaigning.WaitAsync(Generous, Cancellation))).StatusCode);
    }

    [Fact]
    public async Task Thousands_of_leases_are_kept_alive_on_one_stream_in_order()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var leases = new Lease.LeaseClient(server.Channel);
        await Task.WhenAll(Enumerable.Range(1, 3000).Select(async id =>
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = 100 + id }, cancellationToken: Cancellation)));
        using var stream = leases.LeaseKeepAlive(cancellationToken: Cancellation);
        var writing = Task.Run(async () =>
        {
            for (var round = 0; round < 3; round++)
            {
                for (var id = 1; id <= 3001; id++)
                {
                    await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = id }, Cancellation);
                }
            }

            await stream.RequestStream.CompleteAsync();
        }, Cancellation);
        for (var i = 0; i < 3 * 3001; i++)
        {
            Assert.True(await stream.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            var id = 1 + (i % 3001);
            Assert.Equal((id, id == 3001 ? 0 : 100 + id), (stream.ResponseStream.Current.ID, stream.ResponseStream.Current.TTL));
        }

        Assert.False(await stream.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
        await writing;
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Under_load_keys_expire_soon_after_their_TTL_and_never_before()
    {
        const int Leases = 500;
        await using var server = await InProcessServer.Start(Cancellation);
        var leases = new Lease.LeaseClient(server.Channel);
        using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = Bytes("lease/"),
                    RangeEnd = Bytes("lease0"),
                    Filters = { WatchCreateRequest.Types.FilterType.Noput },
                },
            },
            Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        using var gone = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var putting = Enumerable.Range(0, 8).Select(client => Task.Run(async () =>
        {
            while (!gone.IsCancellationRequested)
            {
                await server.Kv.PutAsync(new PutRequest { Key = Bytes($"other/{client}") }, cancellationToken: Cancellation);
            }
        }, Cancellation)).ToArray();

        // The send times. The server's own time for a renewal can only be later.
        var renewedAt = new long[Leases];
        await Task.WhenAll(Enumerable.Range(0, Leases).Select(async i =>
        {
            renewedAt[i] = Stopwatch.GetTimestamp();
            await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = i + 1, TTL = TtlSeconds(i) }, cancellationToken: Cancellation);
            await server.Kv.PutAsync(new PutRequest { Key = Bytes($"lease/{i}"), Lease = i + 1 }, cancellationToken: Cancellation);
        }));
        using var stream = leases.LeaseKeepAlive(cancellationToken: Cancellation);
        for (var round = 0; round < 3; round++)
        {
            var sentAt = new long[Leases];
            for (var i = 0; i < Leases; i++)
            {
                sentAt[i] = Stopwatch.GetTimestamp();
                await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = i + 1 }, Cancellation);
            }

            for (var i = 0; i < Leases; i++)
            {
                Assert.True(await stream.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
                renewedAt[i] = stream.ResponseStream.Current.TTL > 0 ? sentAt[i] : renewedAt[i];
            }
        }

        var lateness = new List<TimeSpan>();
        while (lateness.Count < Leases)
        {
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            var now = Stopwatch.GetTimestamp();
            foreach (var change in watch.ResponseStream.Current.Events)
            {
                var i = int.Parse(change.Kv.Key.Span["lease/".Length..], System.Globalization.CultureInfo.InvariantCulture);
                lateness.Add(Stopwatch.GetElapsedTime(renewedAt[i], now) - TimeSpan.FromSeconds(TtlSeconds(i)));
            }
        }

        await gone.CancelAsync();
        await Task.WhenAll(putting);
        lateness.Sort();
        TestContext.Current.TestOutputHelper!.WriteLine($"earliest {lateness[0]}, median {lateness[Leases / 2]}, latest {lateness[^1]}");
        Assert.True(lateness[0] >= TimeSpan.Zero, $"a key went {-lateness[0]} early");
        Assert.True(lateness[Leases / 2] < TimeSpan.FromSeconds(20), $"half of them went {lateness[Leases / 2]} late or later");

        static int TtlSeconds(int i) => 10 + (i % 4);
    }

    [Fact]
    public async Task Half_closed_and_abandoned_streams_are_freed_also_with_a_pending_response()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var counters = new Counters(server);
        await new Lease.LeaseClient(server.Channel)
            .LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 600 }, cancellationToken: Cancellation);
        for (var round = 0; round < 10; round++)
        {
            using var channel = Channels.To("http://" + server.Channel.Target);
            var leases = new Lease.LeaseClient(channel);
            using var leave = new CancellationTokenSource();
            var streams = Enumerable.Range(0, 100).Select(_ => leases.LeaseKeepAlive(cancellationToken: leave.Token)).ToList();
            foreach (var stream in streams)
            {
                await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 }, Cancellation);
                Assert.True(await stream.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            }

            Assert.Equal(100, counters["granary.leases.keepalive.streams"]);
            foreach (var stream in streams.Take(30))
            {
                await stream.RequestStream.CompleteAsync();
                Assert.False(await stream.ResponseStream.MoveNext(Cancellation).WaitAsync(Generous, Cancellation));
            }

            foreach (var stream in streams.Skip(30))
            {
                await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 }, Cancellation);
            }

            streams.Skip(30).Take(30).ToList().ForEach(stream => stream.Dispose());
            await leave.CancelAsync();
            await Eventually.Holds(
                "no stream is left", () => Task.FromResult(counters["granary.leases.keepalive.streams"] == 0), Generous, Cancellation);
        }

        Assert.Equal(
            600,
            (await new Lease.LeaseClient(server.Channel).LeaseTimeToLiveAsync(
                new LeaseTimeToLiveRequest { ID = 1 }, cancellationToken: Cancellation)).GrantedTTL);
    }

    private static Task Waits(InProcessServer server, int keys) => Eventually.Holds(
        $"{keys} keys wait",
        async () => (await server.Kv.RangeAsync(
            new RangeRequest { Key = Bytes("l/"), RangeEnd = Bytes("l0") }, cancellationToken: Cancellation)).Count == keys,
        Generous,
        Cancellation);

    private static TxnRequest Puts(long lease, params ByteString[] keys) => new()
    {
        Success = { keys.Distinct().Select(key => new RequestOp { RequestPut = new PutRequest { Key = key, Lease = lease } }) },
    };
}
