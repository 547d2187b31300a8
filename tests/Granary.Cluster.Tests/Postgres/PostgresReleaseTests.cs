namespace Granary.Cluster.Tests.Postgres;

/// <summary>A running cluster of the release that predates cluster versions is upgraded one member at a time.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.GitHistory, Need.Postgres)]
public sealed class PostgresReleaseTests : PostgresTest
{
    [Fact]
    public async Task The_release_refuses_a_store_with_a_limit_and_leaves_it_usable()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=embedded");
        Assert.Equal(
            0,
            (await Tool.Granary(
                Cancellation, "limit", "set", "--prefix", "a", "--max-keys", "7", "--endpoints", server.Endpoint)).ExitCode);
        await server.Stop(Cancellation);

        // The manual's step before going back to that release.
        File.Delete(Path.Combine(server.DataDirectory, ".gitignore"));
        server.Program = await Releases.Program(Releases.BeforeClusterVersions, Cancellation);
        Assert.Contains("format 6", (await server.StartExpectingRefusal(Cancellation)).Said, StringComparison.Ordinal);

        server.Program = null;
        await server.StartAgain(Cancellation);
        Assert.Contains(
            "\"max_keys\": \"7\"",
            (await Tool.Granary(Cancellation, "limit", "list", "--json", "--endpoints", server.Endpoint)).Output,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task Old_and_new_members_serve_side_by_side_under_an_old_and_a_new_leader()
    {
        var release = await Releases.Program(Releases.BeforeClusterVersions, Cancellation);
        var servers = Enumerable.Range(0, 3).Select(_ => NotStarted(null, "--election-timeout=10000")).ToList();
        foreach (var server in servers)
        {
            server.Program = release;
            await server.StartAgain(Cancellation);
        }

        var lease = (await new Lease.LeaseClient(servers[0].Channel).LeaseGrantAsync(
            new LeaseGrantRequest { TTL = 1000 }, cancellationToken: Cancellation)).ID;
        var refusal = await NotStarted(null, "--hold-upgrade").StartExpectingRefusal(Cancellation);
        Assert.Contains("need an upgrade that cannot be undone", refusal.Said, StringComparison.Ordinal);

        await Upgrade(servers[1]);
        Assert.True(await Database.IsLedBy(servers[0], Cancellation));
        await AssertAllServe();

        var successor = (await new Maintenance.MaintenanceClient(servers[1].Channel).StatusAsync(
            new StatusRequest(), cancellationToken: Cancellation)).Header.MemberId;
        await new Maintenance.MaintenanceClient(servers[0].Channel)
            .MoveLeaderAsync(new MoveLeaderRequest { TargetID = successor }, cancellationToken: Cancellation);
        await Leads(servers[1]);
        await AssertAllServe();

        // The old members could not apply a split.
        Assert.Contains("need cluster version 2", (await Split()).Error, StringComparison.Ordinal);
        await Upgrade(servers[0]);
        await Upgrade(servers[2]);
        await Eventually.Holds("a split is accepted", async () => (await Split()).ExitCode == 0, TimeSpan.FromMinutes(1), Cancellation);
        await AssertAllServe();

        Task<Tool> Split() => Tool.Granary(Cancellation, "ranges", "split", "m", "--endpoints", servers[1].Endpoint);

        static async Task Upgrade(Server server)
        {
            Assert.Equal(0, await server.Stop(Cancellation));
            server.Program = null;
            await server.StartAgain(Cancellation);
        }

        async Task AssertAllServe()
        {
            foreach (var server in servers)
            {
                var revision = await Put(server, "a", server.MemberName);
                Assert.All(await Task.WhenAll(servers.Select(static reader => Get(reader, "a"))), read => Assert.Equal(revision, read!.ModRevision));
                Assert.Equal(
                    1000,
                    (await new Lease.LeaseClient(server.Channel).LeaseTimeToLiveAsync(
                        new LeaseTimeToLiveRequest { ID = lease }, cancellationToken: Cancellation)).GrantedTTL);
            }
        }
    }
}
