namespace Granary.Cluster.Tests.Postgres;

/// <summary>A running cluster of the release that predates cluster versions is upgraded one member at a time.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class PostgresReleaseTests : PostgresTest
{
    [Fact]
    public async Task The_release_refuses_a_store_with_a_limit_and_leaves_it_usable()
    {
        await using var server = await Server.Start(Product.Granary, Stop, "--engine=embedded");
        Assert.Equal(0, (await Tool.Granary(Stop, "limit", "set", "--prefix", "a", "--max-keys", "7", "--endpoints", server.Endpoint)).ExitCode);
        await server.Stop(Stop);
        server.Program = await Releases.Program(Releases.BeforeClusterVersions, Stop);
        Assert.Contains("format 6", (await server.StartExpectingRefusal(Stop)).Said, StringComparison.Ordinal);

        server.Program = null;
        await server.StartAgain(Stop);
        Assert.Contains("\"max_keys\": \"7\"", (await Tool.Granary(Stop, "limit", "list", "--json", "--endpoints", server.Endpoint)).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Old_and_new_members_serve_side_by_side_under_an_old_and_a_new_leader()
    {
        var release = await Releases.Program(Releases.BeforeClusterVersions, Stop);
        var servers = Enumerable.Range(0, 3).Select(_ => NotStarted(null, "--election-timeout=10000")).ToList();
        foreach (var server in servers)
        {
            server.Program = release;
            await server.StartAgain(Stop);
        }

        var lease = (await new Lease.LeaseClient(servers[0].Channel).LeaseGrantAsync(new LeaseGrantRequest { TTL = 1000 }, cancellationToken: Stop)).ID;
        var refusal = await NotStarted(null, "--hold-upgrade").StartExpectingRefusal(Stop);
        Assert.Contains("need an upgrade that cannot be undone", refusal.Said, StringComparison.Ordinal);

        await Upgrade(servers[1]);
        Assert.True(await Database.IsLedBy(servers[0], Stop));
        await AssertAllServe();

        var successor = (await new Maintenance.MaintenanceClient(servers[1].Channel).StatusAsync(new StatusRequest(), cancellationToken: Stop)).Header.MemberId;
        await new Maintenance.MaintenanceClient(servers[0].Channel).MoveLeaderAsync(new MoveLeaderRequest { TargetID = successor }, cancellationToken: Stop);
        await Leads(servers[1]);
        await AssertAllServe();

        // The old members could not apply a split.
        Assert.Contains("need cluster version 2", (await Split()).Error, StringComparison.Ordinal);
        await Upgrade(servers[0]);
        await Upgrade(servers[2]);
        await Eventually.Holds("a split is accepted", async () => (await Split()).ExitCode == 0, TimeSpan.FromMinutes(1), Stop);
        await AssertAllServe();

        Task<Tool> Split() => Tool.Granary(Stop, "ranges", "split", "m", "--endpoints", servers[1].Endpoint);

        static async Task Upgrade(Server server)
        {
            Assert.Equal(0, await server.Stop(Stop));
            server.Program = null;
            await server.StartAgain(Stop);
        }

        async Task AssertAllServe()
        {
            foreach (var server in servers)
            {
                var revision = await Put(server, "a", server.MemberName);
                Assert.All(await Task.WhenAll(servers.Select(static reader => Get(reader, "a"))), read => Assert.Equal(revision, read!.ModRevision));
                Assert.Equal(1000, (await new Lease.LeaseClient(server.Channel).LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease }, cancellationToken: Stop)).GrantedTTL);
            }
        }
    }
}
