namespace Granary.Integration.Tests.Patroni;

/// <summary>Debian's Patroni manages a PostgreSQL primary and standby, on three members that are set up as in the guide.</summary>
[Needs(Need.Curl, Need.Etcd, Need.Patroni, Need.Postgres)]
public sealed class PatroniTests : IntegrationTest
{
    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task A_standby_takes_over_when_the_primary_dies_and_not_when_a_silo_does(ClusterEngine engine)
    {
        using var guide = new PatroniGuide();
        await using var silos = await MemberGroup.Start(Product.Granary, engine, 3, Cancellation);
        await guide.SetUp(silos, Cancellation);
        await using var one = await PatroniNode.Start("one", guide.Settings, Cancellation);
        await one.Becomes("primary", 1, Cancellation);
        await using var two = await PatroniNode.Start("two", guide.Settings, Cancellation);
        await two.Becomes("replica", 1, Cancellation);
        Assert.Matches(@"\| one .* Leader .*\n\| two .* Replica .*\n.*\none$", await guide.Check(two, Cancellation));
        await one.Execute("CREATE TABLE orders AS SELECT 1 AS number", Cancellation);
        await Eventually.Holds(
            "the standby has the table",
            async () => await two.Execute("SELECT count(*) FROM pg_tables WHERE tablename = 'orders'", Cancellation) is 1L,
            Generous,
            Cancellation);

        // Patroni then rewrites its leased key, or the primary's position, through the new leader.
        await (await silos.AwaitLeader(Generous, Cancellation)).Kill(Cancellation);
        var survivor = silos.Servers.First(static silo => silo.IsRunning);
        var before = await Status(survivor);
        await one.Execute("INSERT INTO orders VALUES (2)", Cancellation);
        await Eventually.Holds("the primary tells of itself again", async () => await Status(survivor) != before, Generous, Cancellation);
        Assert.Equal((("primary", 1), ("replica", 1)), (await one.State(Cancellation), await two.State(Cancellation)));

        await Eventually.Holds(
            "the standby has both orders",
            async () => await two.Execute("SELECT count(*) FROM orders", Cancellation) is 2L,
            Generous,
            Cancellation);
        await one.Kill(Cancellation);
        await two.Becomes("primary", 2, Cancellation);
        await two.Execute("INSERT INTO orders VALUES (3)", Cancellation);
        Assert.Equal(3L, await two.Execute("SELECT count(*) FROM orders", Cancellation));
    }

    private static async Task<string> Status(Server silo) =>
        (await Tool.Etcdctl(silo, Cancellation, "--user=patroni:PASSWORD", "get", "/service/shop/status", "--write-out=fields")).Output
        .Split('\n').SingleOrDefault(static line => line.Contains("ModRevision", StringComparison.Ordinal)) ?? "";
}
