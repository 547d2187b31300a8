using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>
/// When a leader is killed or stopped, another member takes over, no acknowledged write is lost, and no stale data is returned.
/// </summary>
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
    [Trait(Tier.Name, Tier.Native)]
    public async Task Leadership_moves_to_the_member_that_is_named_and_no_call_is_lost()
    {
        // Prevents spontaneous elections, however busy the machine is.
        const string flag = "--election-timeout=20000";
        var first = await Leader(flag);
        Server[] servers = [first, await Follower(flag), await Follower(flag)];
        var members = (await new Protos.Cluster.ClusterClient(first.Channel).MemberListAsync(
            new MemberListRequest { Linearizable = true }, cancellationToken: Cancellation)).Members;
        Assert.Equal(servers.Select(static server => server.MemberName).Order(), members.Select(static member => member.Name).Order());
        ulong IdOf(Server server) => members.Single(member => member.Name == server.MemberName).ID;
        var maintenance = new Maintenance.MaintenanceClient(first.Channel);
        Assert.Equal(
            "etcdserver: not leader",
            (await Assert.ThrowsAsync<RpcException>(async () => await new Maintenance.MaintenanceClient(servers[1].Channel).MoveLeaderAsync(
                new MoveLeaderRequest { TargetID = IdOf(first) }, cancellationToken: Cancellation))).Status.Detail);
        Assert.Equal(
            "etcdserver: bad leader transferee",
            (await Assert.ThrowsAsync<RpcException>(
                async () => await maintenance.MoveLeaderAsync(
                    new MoveLeaderRequest { TargetID = 1 }, cancellationToken: Cancellation))).Status.Detail);
        await maintenance.MoveLeaderAsync(new MoveLeaderRequest { TargetID = IdOf(servers[2]) }, cancellationToken: Cancellation);
        Assert.True(await Database.IsLedBy(servers[2], Cancellation));
        foreach (var server in servers)
        {
            await Put(server, "a", server.MemberName);
            var status = await new Maintenance.MaintenanceClient(server.Channel)
                .StatusAsync(new StatusRequest(), cancellationToken: Cancellation);
            Assert.Equal((IdOf(servers[2]), IdOf(server)), (status.Leader, status.Header.MemberId));
        }

        Assert.Equal(servers[2].MemberName, (await Get(first, "a"))!.Value.ToStringUtf8());

        // The status command reports on all members in one table.
        await servers[1].Stop(Cancellation);
        var refused = await Assert.ThrowsAsync<RpcException>(async () =>
            await new Maintenance.MaintenanceClient(servers[2].Channel)
                .MoveLeaderAsync(new MoveLeaderRequest { TargetID = IdOf(servers[1]) }, cancellationToken: Cancellation));
        Assert.Equal(StatusCode.Unavailable, refused.StatusCode);
        Assert.True(await Database.IsLedBy(servers[2], Cancellation));
        var told = await Tool.Granary(Cancellation, "status", "--endpoint", first.Address);
        Assert.Equal(0, told.ExitCode);
        string LineOf(Server server) => told.All.Split('\n').Single(line => line.Contains(server.MemberName, StringComparison.Ordinal));
        Assert.Contains("follower", LineOf(first), StringComparison.Ordinal);
        Assert.Contains("does not respond", LineOf(servers[1]), StringComparison.Ordinal);
        Assert.Contains("leader", LineOf(servers[2]), StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Servers_are_restarted_one_after_the_other_and_no_call_fails_that_is_tried_again()
    {
        Server[] servers = [await Leader(), await Follower(), await Follower()];
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var written = 0;
        var writers = Enumerable.Range(0, 4).Select(Write).ToList();
        foreach (var server in servers)
        {
            var before = Volatile.Read(ref written);
            await Eventually.Holds(
                "there are writes", () => Task.FromResult(Volatile.Read(ref written) > before + 50), Generous, Cancellation);
            Assert.Equal(0, await server.Stop(Cancellation));
            await server.StartAgain(Cancellation);
        }

        await ending.CancelAsync();
        var last = await Task.WhenAll(writers);
        for (var writer = 0; writer < last.Length; writer++)
        {
            Assert.Equal(last[writer].ToString(CultureInfo.InvariantCulture), (await Get(servers[writer % servers.Length], $"w{writer}"))!.Value.ToStringUtf8());
        }

        // Retries each number on any server until it is acknowledged. Any error that is not retryable fails the test.
        async Task<int> Write(int writer)
        {
            var number = 0;
            using var server = new RovingChannel(servers, writer);
            while (!ending.IsCancellationRequested)
            {
                number++;
                for (var isDone = false; !isDone;)
                {
                    try
                    {
                        await Put(server.Channel, $"w{writer}", number.ToString(CultureInfo.InvariantCulture));
                        isDone = true;
                        Interlocked.Increment(ref written);
                    }
                    catch (RpcException exception) when (exception.StatusCode == StatusCode.Unavailable)
                    {
                        server.MoveOn();
                        await Task.Delay(TimeSpan.FromMilliseconds(20), Cancellation);
                    }
                }
            }

            return number;
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_removed_member_exits_and_stays_out_until_it_is_added_or_emptied()
    {
        var first = await Leader();
        var second = await Follower();
        var cluster = new Protos.Cluster.ClusterClient(second.Channel);
        var members = (await cluster.MemberListAsync(new MemberListRequest(), cancellationToken: Cancellation)).Members;
        var removed = members.Single(member => member.Name == first.MemberName);
        var left = (await cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = removed.ID }, cancellationToken: Cancellation)).Members;
        Assert.Equal(second.MemberName, Assert.Single(left).Name);
        Assert.Equal(CannotWrite, await first.Ended("it was removed", Cancellation));
        await Leads(second);
        Assert.Contains("permanently removed", (await first.StartExpectingRefusal(Cancellation)).Said, StringComparison.Ordinal);

        var added = (await cluster.MemberAddAsync(
            new MemberAddRequest { PeerURLs = { first.PeerAddress } }, cancellationToken: Cancellation)).Member;
        await first.StartAgain(Cancellation);
        Assert.Equal(
            added.ID,
            (await cluster.MemberListAsync(
                new MemberListRequest(), cancellationToken: Cancellation)).Members.Single(member => member.Name == first.MemberName).ID);
        Assert.Equal(2, await Put(first, "a", "1"));

        await first.Stop(Cancellation);
        await cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = added.ID }, cancellationToken: Cancellation);
        Assert.Contains("permanently removed", (await first.StartExpectingRefusal(Cancellation)).Said, StringComparison.Ordinal);
        Directory.Delete(first.DataDirectory, recursive: true);
        await first.StartAgain(Cancellation);
        Assert.Equal(3, await Put(first, "a", "2"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_leader_that_was_paused_serves_no_stale_read_and_becomes_a_follower()
    {
        var stopped = await Leader();
        var other = await Follower();
        await Put(stopped, "a", "old");
        Signals.Send(stopped.ProcessId, Signals.StandStill);

        // These calls wait in the paused process, which reads them when it resumes.
        var early = Enumerable.Range(0, 20).Select(_ => Invoke(stopped)).ToList();
        await Leads(other);
        await Put(other, "a", "new");
        var late = Enumerable.Range(0, 20).Select(_ => Invoke(stopped)).ToList();
        Signals.Send(stopped.ProcessId, Signals.Continue);

        Assert.All(await Task.WhenAll(early), static value => Assert.True(value is null or "old" or "new", value));
        Assert.All(await Task.WhenAll(late), static value => Assert.True(value is null or "new", value));
        Assert.Equal("new", (await Get(other, "a"))!.Value.ToStringUtf8());
        await Eventually.Holds("it follows", async () => await Invoke(stopped) == "new", Generous, Cancellation);

        static async Task<string?> Invoke(Server server)
        {
            try
            {
                return (await Get(server, "a"))!.Value.ToStringUtf8();
            }
            catch (RpcException)
            {
                return null;
            }
        }
    }

    /// <summary>Orleans forwards such a silo's calls to itself to the other silos, whose replicas lag.</summary>
    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_leader_that_is_declared_dead_serves_no_stale_read_before_it_exits()
    {
        var leader = await Leader();
        await Follower();
        await Follower();
        var read = 0;
        var working = Enumerable.Range(0, 4).Select(Work).ToArray();
        await Eventually.Holds("it is read", () => Task.FromResult(Volatile.Read(ref read) > 100), Generous, Cancellation);
        await Database.TakeForDead(leader, Cancellation);
        await Task.WhenAll(working);
        Assert.False(leader.IsRunning);

        async Task Work(int client)
        {
            var key = $"of {client}";
            for (var number = 1; leader.IsRunning; number++)
            {
                try
                {
                    await Put(leader, key, $"{number}");
                    Assert.Equal($"{number}", (await Get(leader, key))!.Value.ToStringUtf8());
                    Interlocked.Increment(ref read);
                }
                catch (RpcException)
                {
                    // The server is about to exit.
                    await Task.Delay(10, Cancellation);
                }
            }
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_leader_that_stops_gracefully_hands_over_immediately()
    {
        // Far longer than the test's timeout, so the test cannot pass by waiting for it.
        string[] flags = ["--election-timeout=50000", "--heartbeat-interval=100"];
        var first = await Leader(flags);
        var second = await Follower(flags);
        await Put(first, "a", "1");
        Assert.Equal(0, await first.Stop(Cancellation));
        await Leads(second);
        Assert.Equal("1", (await Get(second, "a"))!.Value.ToStringUtf8());
        Assert.Equal(3, await Put(second, "a", "2"));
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
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_compaction_is_visible_immediately_at_the_member_that_received_it()
    {
        await Leader();
        var follower = await Follower();
        var kv = new KV.KVClient(follower.Channel);
        for (var round = 0; round < 200; round++)
        {
            var revision = await Put(follower, "a", "1");
            await kv.CompactAsync(new CompactionRequest { Revision = revision }, cancellationToken: Cancellation);
            var old = new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a"), Revision = revision - 1, Serializable = true };
            Assert.Equal(
                StatusCode.OutOfRange,
                (await Assert.ThrowsAsync<RpcException>(async () => await kv.RangeAsync(old, cancellationToken: Cancellation))).StatusCode);
        }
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
