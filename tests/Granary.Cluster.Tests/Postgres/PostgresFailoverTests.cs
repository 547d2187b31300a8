using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>When a leader is killed, another member takes over, and no acknowledged write is lost.</summary>
[Needs(Need.Postgres)]
public sealed class PostgresFailoverTests : PostgresTest
{
    private const int Rounds = 4;
    private const int Writers = 8;

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Nothing_acknowledged_is_lost_when_leaders_are_killed()
    {
        Server[] servers = [await Leader(), await Follower()];
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var acknowledged = new ConcurrentDictionary<long, string>();
        var silences = new ConcurrentBag<TimeSpan>();
        var writers = Enumerable.Range(0, Writers).Select(writer => Write(writer)).ToList();
        for (var round = 0; round < Rounds; round++)
        {
            var (leader, standby) = (servers[round % 2], servers[(round + 1) % 2]);
            var before = acknowledged.Count;
            await Eventually.Holds(
                "there are writes in this term", () => Task.FromResult(acknowledged.Count > before + 100), Generous, Cancellation);
            await leader.Kill(Cancellation);
            await Leads(standby);
            await leader.StartAgain(Cancellation);
        }

        await ending.CancelAsync();
        var last = await Task.WhenAll(writers);
        TestContext.Current.TestOutputHelper!.WriteLine(
            $"{acknowledged.Count} writes over {Rounds} SIGKILLs; longest silences {string.Join(", ", silences.OrderDescending().Take(Rounds).Select(static silence => $"{silence.TotalMilliseconds:F0} ms"))}");

        var survivor = servers[Rounds % 2];
        for (var writer = 0; writer < Writers; writer++)
        {
            // The last write may have been applied without being acknowledged.
            var kept = long.Parse((await Get(survivor, $"w{writer}"))!.Value.Span is var value ? System.Text.Encoding.UTF8.GetString(value) : "", CultureInfo.InvariantCulture);
            Assert.InRange(kept, last[writer], last[writer] + 1);
        }

        // In the survivor's history, every revision is exactly one write.
        foreach (var (revision, written) in acknowledged)
        {
            var (key, value) = (written.Split('=')[0], written.Split('=')[1]);
            var range = await new KV.KVClient(survivor.Channel).RangeAsync(
                new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8(key), Revision = revision },
                cancellationToken: Cancellation);
            Assert.Equal((revision, value), (range.Kvs[0].ModRevision, range.Kvs[0].Value.ToStringUtf8()));
        }

        Assert.Equal(
            await Database.Execute("SELECT max(index) FROM granary.log", Cancellation),
            await Database.Execute("SELECT count(*) FROM granary.log", Cancellation));

        // Writes consecutive numbers, retrying each on any server until it is acknowledged.
        async Task<long> Write(int writer)
        {
            long number = 0;
            var target = 0;
            var heard = Stopwatch.GetTimestamp();
            while (!ending.IsCancellationRequested)
            {
                try
                {
                    var revision = await Put(servers[target % 2], $"w{writer}", (number + 1).ToString(CultureInfo.InvariantCulture), TimeSpan.FromSeconds(2));
                    number++;
                    Assert.True(acknowledged.TryAdd(revision, $"w{writer}={number}"), $"revision {revision} was given twice");
                    silences.Add(Stopwatch.GetElapsedTime(heard));
                    heard = Stopwatch.GetTimestamp();
                }
                catch (Exception exception) when (exception is RpcException or ObjectDisposedException)
                {
                    // Yields briefly, so that other writers can run.
                    target++;
                    await Task.Delay(TimeSpan.FromMilliseconds(20), Cancellation);
                }
            }

            return number;
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Every_server_serves_and_watches_on_a_survivor_continue_without_a_gap_when_the_leader_is_killed()
    {
        var leader = await Leader();
        var follower = await Follower();
        Assert.Equal(2, await Put(follower, "a", "1"));
        Assert.Equal("1", (await Get(follower, "a", isSerializable: true))!.Value.ToStringUtf8());
        Assert.Equal("1", (await Get(leader, "a"))!.Value.ToStringUtf8());
        Assert.Contains("true", await PlainHttp.Get(follower.Address + "/health", Cancellation), StringComparison.Ordinal);
        using var watch = new Watch.WatchClient(follower.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a") } },
            Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        await Put(leader, "a", "2");
        Assert.Equal("2", (await Get(follower, "a"))!.Value.ToStringUtf8());
        await leader.Kill(Cancellation);
        Assert.Equal(4, await PutUntilTaken(follower, "a", "3"));
        await Leads(follower);
        Assert.Equal(5, await Put(follower, "a", "4"));
        for (var revision = 3; revision <= 5; revision++)
        {
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
            Assert.Equal(revision, Assert.Single(watch.ResponseStream.Current.Events).Kv.ModRevision);
        }

        // A call that was in flight to the leader fails without having been applied.
        static async Task<long> PutUntilTaken(Server server, string key, string value)
        {
            while (true)
            {
                try
                {
                    return await Put(server, key, value);
                }
                catch (RpcException exception) when (exception.StatusCode == StatusCode.Unavailable)
                {
                    Assert.NotEqual(value, (await Get(server, key))!.Value.ToStringUtf8());
                }
            }
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_leader_that_is_killed_and_started_again_before_its_lease_is_over_takes_the_first_write()
    {
        // Longer than a server's startup.
        var server = await Leader("--election-timeout=15000");
        await Put(server, "key", "before");
        await server.Kill(Cancellation);
        await server.StartAgain(Cancellation);
        await Put(server, "key", "after");
        Assert.Equal("after", (await Get(server, "key"))?.Value.ToStringUtf8());
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_watch_that_starts_before_dead_silos_are_detected_uses_the_stream_of_its_own_server()
    {
        var (first, second, survivor) = (await Leader(), await Follower(), await Follower());
        await Put(survivor, "a", "0");
        await first.Kill(Cancellation);
        await second.Kill(Cancellation);
        using var watch = new Watch.WatchClient(survivor.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a") } },
            Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        await Leads(survivor);
        for (var i = 0; i < 20; i++)
        {
            var revision = await Put(survivor, "a", $"{i}");
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
            Assert.Equal(revision, watch.ResponseStream.Current.Events.Single().Kv.ModRevision);
        }

        Assert.DoesNotContain("The commit stream", survivor.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_keep_alive_stream_continues_when_the_leader_is_killed()
    {
        var first = await Leader();
        var second = await Follower();
        var leases = new Lease.LeaseClient(second.Channel);
        var lease = (await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 }, cancellationToken: Cancellation)).ID;
        using var stream = leases.LeaseKeepAlive(cancellationToken: Cancellation);
        var killed = Task.CompletedTask;
        var after = 0;
        for (var asked = 0; after < 10; asked++)
        {
            if (asked == 20)
            {
                killed = first.Kill(Cancellation);
            }

            await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease }, Cancellation);
            Assert.True(await stream.ResponseStream.MoveNext(Cancellation));
            Assert.Equal((lease, 600), (stream.ResponseStream.Current.ID, stream.ResponseStream.Current.TTL));
            after += stream.ResponseStream.Current.Header.RaftTerm > 1 && killed.IsCompletedSuccessfully ? 1 : 0;
        }

        Assert.Equal(
            lease, Assert.Single((await leases.LeaseLeasesAsync(new LeaseLeasesRequest(), cancellationToken: Cancellation)).Leases).ID);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Leases_and_users_survive_a_leader_change()
    {
        var first = await Leader("--bcrypt-cost=4");
        var second = await Follower("--bcrypt-cost=4");
        var lease = (await new Lease.LeaseClient(first.Channel).LeaseGrantAsync(
            new LeaseGrantRequest { TTL = 600 }, cancellationToken: Cancellation)).ID;
        await new KV.KVClient(first.Channel).PutAsync(
            new PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("leased"), Lease = lease }, cancellationToken: Cancellation);
        await new Auth.AuthClient(first.Channel)
            .UserAddAsync(new AuthUserAddRequest { Name = "ann", Password = "a" }, cancellationToken: Cancellation);
        await first.Kill(Cancellation);
        await Leads(second);
        var left = await new Lease.LeaseClient(second.Channel)
            .LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease, Keys = true }, cancellationToken: Cancellation);
        Assert.InRange(left.TTL, 560, 600);
        Assert.Equal("leased", Assert.Single(left.Keys).ToStringUtf8());
        Assert.Equal(
            ["ann"],
            (await new Auth.AuthClient(second.Channel).UserListAsync(new AuthUserListRequest(), cancellationToken: Cancellation)).Users);
    }
}
