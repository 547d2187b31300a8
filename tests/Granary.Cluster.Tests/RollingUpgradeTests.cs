using System.Text.Json;
using Granary.Cluster.Tests.Raft;

namespace Granary.Cluster.Tests;

/// <summary>Members of this release and of an emulated next one in one cluster. In the full tier they are also two builds, the native one and the runtime's.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class RollingUpgradeTests : RaftTest
{
    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task The_cluster_version_rises_only_when_the_last_member_is_upgraded(ClusterEngine engine)
    {
        await using var group = await MemberGroup.Start(Product.Granary, engine, 3, Cancellation);
        var (first, second, last) = (group.Servers[0], group.Servers[1], group.Servers[2]);
        await Restart(first, isNext: true);
        await Restart(second, isNext: true);

        // Until then, a member can restart on the old release, or go back to it.
        await Restart(last, isNext: false);
        await Restart(second, isNext: false);
        await Restart(second, isNext: true);
        Assert.Equal(NextRelease.Version - 1, await ClusterVersion(first));
        Assert.False(await HasNewTable());

        await Restart(last, isNext: true);
        await Eventually.Holds(
            "the version has risen", async () => await ClusterVersion(first) == NextRelease.Version, Generous, Cancellation);
        Assert.Equal(engine == ClusterEngine.Postgres, await HasNewTable());

        await first.Stop(Cancellation);
        NextRelease.Set(first, isNext: false);
        await AssertRefused(first, $"the cluster has version {NextRelease.Version}, but this release supports up to {NextRelease.Version - 1}");
        NextRelease.Set(first, isNext: true);
        await first.StartAgain(Cancellation);
        await AssertEqualReplicas(group.Servers);

        async Task Restart(Server server, bool isNext)
        {
            Assert.Equal(0, await server.Stop(Cancellation));
            var revision = await Write(group.Servers.First(other => other != server), "while down");
            NextRelease.Set(server, isNext);
            await server.StartAgain(Cancellation);
            Assert.Equal(revision, (await Retried(() => Get(server, "while down")))!.ModRevision);
        }

        async Task<bool> HasNewTable() =>
            group is PostgresGroup { Database: var database }
                && await database.Execute($"SELECT to_regclass('granary.{NextRelease.Table}')::text", Cancellation) is string;
    }

    private static async Task<int> ClusterVersion(Server server)
    {
        using var status = JsonDocument.Parse((await Tool.Granary(Cancellation, "status", "--json", "--endpoint", server.Endpoint)).Output);
        return status.RootElement.GetProperty("clusterVersion").GetInt32();
    }
}
