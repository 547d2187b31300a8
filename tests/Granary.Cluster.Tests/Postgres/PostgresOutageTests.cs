using System.Diagnostics;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>Failovers of the database, outages, changed passwords and changed addresses.</summary>
/// <remarks>The time limits only separate these cases from the minutes of a retry loop that does not end. They are not measurements.</remarks>
[Needs(Need.Postgres)]
public sealed class PostgresOutageTests : PostgresTest
{
    private static readonly TimeSpan Prompt = TimeSpan.FromSeconds(30);

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData("ALTER SYSTEM SET default_transaction_read_only = on")]
    [InlineData("SELECT 'the old primary keeps waiting for its standby'")]
    public async Task Writes_resume_when_the_host_name_points_to_the_new_primary(string demotion)
    {
        await using var standby = await Database.StartSynchronousStandby(Cancellation);
        await using var name = TcpProxy.To(Database.Port);
        Server[] servers = [await Leader(name.Port), await Leader(name.Port)];
        await Put(servers[1], "a", "1");

        await Database.Execute(demotion, Cancellation);
        await Database.Execute("SELECT pg_reload_conf()", Cancellation);
        await standby.Promote(Cancellation);
        await Assert.ThrowsAsync<RpcException>(() => Put(servers[0], "lost", "1"));
        name.Target = standby.Port;
        var start = Stopwatch.GetTimestamp();
        foreach (var server in servers)
        {
            await Eventually.Holds("a put succeeds", () => TryPut(server), Prompt, Cancellation);
        }

        TestContext.Current.TestOutputHelper!.WriteLine($"Writes resumed after {Stopwatch.GetElapsedTime(start).TotalSeconds:F1} s.");
        Assert.Equal("1", (await Get(servers[0], "a"))!.Value.ToStringUtf8());
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Members_that_were_all_killed_return_under_new_peer_addresses()
    {
        Server[] servers = [await Leader(), await Follower()];
        await Put(servers[1], "a", "1");
        await Task.WhenAll(servers.Select(static server => server.Kill(Cancellation)));

        var moved = NotStarted(null, $"--name={servers[0].MemberName}", $"--data-dir={servers[0].DataDirectory}");
        var start = Stopwatch.GetTimestamp();
        await moved.StartAgain(Cancellation);
        Assert.Equal(3, await Put(moved, "a", "2"));
        TestContext.Current.TestOutputHelper!.WriteLine($"It served after {Stopwatch.GetElapsedTime(start).TotalSeconds:F1} s.");
        Assert.InRange(Stopwatch.GetElapsedTime(start), TimeSpan.Zero, Prompt);
        Assert.DoesNotContain("Failed to get ping responses", moved.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_second_process_under_a_name_replaces_the_first_which_names_that_cause()
    {
        var first = await Leader();
        var second = await Follower($"--name={first.MemberName}");
        Assert.Equal(CannotWrite, await first.Ended("it was replaced", Cancellation));
        Assert.Contains("started with the same name", first.Log.Split('\n')[^1], StringComparison.Ordinal);
        await Leads(second);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Without_the_database_no_member_claims_a_leader_and_each_stops_in_time()
    {
        await using var wire = TcpProxy.To(Database.Port);
        Server[] servers = [await Leader(wire.Port), await Leader(wire.Port)];
        using var watch = new Watch.WatchClient(servers[1].Channel)
            .Watch(new Metadata { { "hasleader", "true" } }, deadline: DateTime.UtcNow + Generous, Cancellation);
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("a") } }, Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        await AwaitMetric(servers[0], "etcd_network_peer_round_trip_time_seconds_count");

        wire.Set(TcpProxy.Wire.Silent);
        Assert.Equal(
            "etcdserver: no leader",
            (await Assert.ThrowsAsync<RpcException>(() => watch.ResponseStream.MoveNext(Cancellation))).Status.Detail);
        foreach (var server in servers)
        {
            await AwaitMetric(server, "etcd_server_has_leader 0");
            Assert.Equal(
                2,
                (await new Protos.Cluster.ClusterClient(server.Channel).MemberListAsync(
                    new MemberListRequest(), cancellationToken: Cancellation)).Members.Count);
        }

        // A process that exceeds its time limit exits with 143.
        Assert.All(await Task.WhenAll(servers.Select(static server => server.Stop(Cancellation))), static code => Assert.Equal(0, code));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task After_a_password_change_members_exit_in_time_and_name_the_cause()
    {
        await Database.RequirePassword("app", "first", Cancellation);
        Server[] servers = [.. Enumerable.Range(0, 2).Select(_ => Over($"{Database.ConnectionString()};Username=app;Password=first"))];
        await servers[0].StartAgain(Cancellation);
        await servers[1].StartAgain(Cancellation);

        await Database.Execute("ALTER ROLE app PASSWORD 'second'", Cancellation);
        await Database.Execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'", Cancellation);
        var start = Stopwatch.GetTimestamp();
        Assert.All(
            await Task.WhenAll(servers.Select(static server => server.Ended("the password has changed", Cancellation))),
            static code => Assert.Equal(CannotWrite, code));
        TestContext.Current.TestOutputHelper!.WriteLine($"They exited after {Stopwatch.GetElapsedTime(start).TotalSeconds:F1} s.\n{servers[0].Log}");
        Assert.InRange(Stopwatch.GetElapsedTime(start), TimeSpan.Zero, Prompt);
        Assert.All(servers, static server => Assert.Contains("password authentication failed", server.Log.Split('\n')[^1], StringComparison.Ordinal));
        Assert.DoesNotContain("nother process", servers[0].Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Peer_metrics_are_labeled_with_the_other_member()
    {
        Server[] servers = [await Leader("--log-level=debug"), await Follower("--log-level=debug")];
        var ids = await Task.WhenAll(servers.Select(static async server =>
            (await new Maintenance.MaintenanceClient(server.Channel).StatusAsync(
                new StatusRequest(), cancellationToken: Cancellation)).Header.MemberId));
        foreach (var (server, other) in servers.Zip(ids.Reverse()))
        {
            await AwaitMetric(server, $"etcd_network_peer_sent_bytes_total{{To=\"{other:x}\"}} [1-9]");
            await AwaitMetric(server, $"etcd_network_peer_received_bytes_total{{From=\"{other:x}\"}} [1-9]");
            await AwaitMetric(server, $"etcd_network_peer_round_trip_time_seconds_bucket{{To=\"{other:x}\",le=\"3.2768\"}} [1-9]");
            TestContext.Current.TestOutputHelper!.WriteLine(string.Join('\n', server.Log.Split('\n').Where(static line => Regex.IsMatch(line, " (warn|fail): "))));
        }

        await servers[1].Kill(Cancellation);
        await AwaitMetric(servers[0], $"etcd_network_peer_sent_failures_total{{To=\"{ids[1]:x}\"}} [1-9]");
    }

    private static Task AwaitMetric(Server server, string pattern) =>
        Eventually.Holds(
            pattern,
            async () => Regex.IsMatch(await PlainHttp.Get($"{server.Address}/metrics", Cancellation), pattern),
            Generous,
            Cancellation);

    private static async Task<bool> TryPut(Server server)
    {
        try
        {
            await Put(server, "b", "1", TimeSpan.FromSeconds(1));
            return true;
        }
        catch (RpcException)
        {
            return false;
        }
    }
}
