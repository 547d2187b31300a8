namespace Granary.Integration.Tests.Patroni;

/// <summary>Debian's Patroni manages a PostgreSQL primary and standby, on three members that are set up as in the guide.</summary>
public sealed class PatroniTests : IntegrationTest
{
    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task A_standby_takes_over_when_the_primary_dies_and_not_when_a_silo_does(ClusterEngine engine)
    {
        using var guide = new PatroniGuide();
        await using var silos = await MemberGroup.Start(Product.Granary, engine, 3, Stop);
        await guide.SetUp(silos, Stop);
        await using var one = await PatroniNode.Start("one", guide.Settings, Stop);
        await one.Becomes("primary", 1, Stop);
        await using var two = await PatroniNode.Start("two", guide.Settings, Stop);
        await two.Becomes("replica", 1, Stop);
        Assert.Matches(@"\| one .* Leader .*\n\| two .* Replica .*\n.*\none$", await guide.Check(two, Stop));
        await one.Execute("CREATE TABLE orders AS SELECT 1 AS number", Stop);
        await Eventually.Holds("the standby has the table", async () => await two.Execute("SELECT count(*) FROM pg_tables WHERE tablename = 'orders'", Stop) is 1L, Generous, Stop);

        // Patroni then rewrites its leased key, or the primary's position, through the new leader.
        await (await silos.AwaitLeader(Generous, Stop)).Kill(Stop);
        var survivor = silos.Servers.First(static silo => silo.IsRunning);
        var before = await Status(survivor);
        await one.Execute("INSERT INTO orders VALUES (2)", Stop);
        await Eventually.Holds("the primary tells of itself again", async () => await Status(survivor) != before, Generous, Stop);
        Assert.Equal((("primary", 1), ("replica", 1)), (await one.State(Stop), await two.State(Stop)));

        await Eventually.Holds("the standby has both orders", async () => await two.Execute("SELECT count(*) FROM orders", Stop) is 2L, Generous, Stop);
        await one.Kill(Stop);
        await two.Becomes("primary", 2, Stop);
        await two.Execute("INSERT INTO orders VALUES (3)", Stop);
        Assert.Equal(3L, await two.Execute("SELECT count(*) FROM orders", Stop));
    }

    private static async Task<string> Status(Server silo) =>
        (await Tool.Etcdctl(silo, Stop, "--user=patroni:PASSWORD", "get", "/service/shop/status", "--write-out=fields")).Output
        .Split('\n').SingleOrDefault(static line => line.Contains("ModRevision", StringComparison.Ordinal)) ?? "";
}
