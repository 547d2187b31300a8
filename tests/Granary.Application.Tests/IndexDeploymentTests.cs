using System.Security.Cryptography;
using Granary.Client;
using Granary.Upgrade.Fixtures;

namespace Granary.Application.Tests;

/// <summary>The shop's indexes in real processes, through kills, a full store, an upgrade and a rollback.</summary>
public sealed class IndexDeploymentTests
{
    private const string Customers = "orleans/default/storage/Default/customer/customer/";

    private readonly int _seed = Seeds.Next("GRANARY_SEED");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.GitHistory)]
    public async Task Those_of_the_last_release_refuse_no_query_in_a_rolling_deployment_and_work_after_a_rollback()
    {
        var release = await Releases.Shop(Releases.Last, Cancellation);
        await using var cluster = await Start(release);
        var registered = 0;
        foreach (var shop in cluster.Founders)
        {
            await Deploy(shop, ShopCluster.Program);
            foreach (var other in cluster.Founders)
            {
                await Register(other);
                await Check(cluster.Founders[registered % 3]);
            }
        }

        foreach (var shop in cluster.Founders)
        {
            await Deploy(shop, release);
            await Register(shop);
        }

        await AwaitIndexes(cluster.Founders[0]);
        await Check(cluster.Founders[0]);

        Task Register(ShopInstance shop) => shop.Call("register", $"c{++registered:00}/c{registered:00}@x,gold");

        async Task Check(ShopInstance shop)
        {
            Assert.Equal(string.Join(' ', Enumerable.Range(1, registered).Select(i => $"c{i:00}")), await shop.Call("find", "tag/gold"));
            var refusal = await Assert.ThrowsAsync<HttpRequestException>(
                () => shop.Call("register", $"late{registered}/c{registered:00}@x"));
            Assert.StartsWith("UniqueIndexException", refusal.Message, StringComparison.Ordinal);
        }

        static async Task Deploy(ShopInstance shop, string program)
        {
            await ShopCluster.Stop(shop.Server);
            shop.Server.Program = program;
            await shop.Server.StartAgain(Cancellation);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task They_agree_with_a_scan_through_kills_edits_compactions_and_a_full_store()
    {
        var random = new Random(_seed);
        await using var cluster = await Start(ShopCluster.Program, "--quota-backend-bytes=8MiB");
        await using var store = new GranaryClient([.. cluster.Founders.Select(shop => shop.Server.Address)]);
        for (var round = 0; round < 6; round++)
        {
            var (killed, caller) = (cluster.Founders[round % 3], cluster.Founders[(round + 1) % 3]);
            var writers = Enumerable.Range(0, 4).Select(_ => new Random(random.Next())).ToList();
            var writing = Task.WhenAll(writers.Select(writer => Write(caller, store, writer)));
            await killed.Server.Kill(Cancellation);
            await killed.Server.StartAgain(Cancellation);
            await writing;
            await (round == 3 ? Fill(store) : Task.CompletedTask);
            await Task.WhenAll(cluster.Founders.Select(shop => Compare(shop, store)));
            await store.DeleteAsync(KeyRange.Prefix("filler/"), cancellationToken: Cancellation);
        }
    }

    private static async Task<ShopCluster> Start(string program, params string[] flags)
    {
        var cluster = await ShopCluster.Prepare(ClusterEngine.Raft);
        foreach (var instance in cluster.Founders.Select(shop => shop.Server))
        {
            (instance.Program, instance.Variables[FixtureIndexes.Variable]) = (program, "true");
            Array.ForEach(flags, instance.Flags.Add);
        }

        await cluster.StartAll();
        await Task.WhenAll(cluster.Founders.Select(AwaitIndexes));
        return cluster;
    }

    private static Task AwaitIndexes(ShopInstance shop) => Eventually.Holds(
        "the indexes are built",
        async () => await Record.ExceptionAsync(() => Task.WhenAll(shop.Call("find", "tag/a"), shop.Call("find", "email/a"))) is null,
        Generous,
        Cancellation);

    // The scan shows what a failed write has left.
    private static async Task Write(ShopInstance shop, GranaryClient store, Random random)
    {
        for (var i = 0; i < 30; i++)
        {
            var (customer, way, tag) = ($"c{random.Next(20):00}", random.Next(8), $"t{random.Next(4)}");
            await Record.ExceptionAsync(async () =>
            {
                var key = $"{Customers}{customer}/state";
                if (way < 2 && await store.GetAsync(key, Cancellation) is { } stored)
                {
                    // An edit of an outdated version could bring back an address that another customer has taken.
                    var edit = way == 0 ? Op.Delete(key) : Op.Put(key, $"{stored.Value}".Replace("\"t0\"", $"\"{tag}\""));
                    await store.Txn().If(When.ModRevision(key) == stored.ModRevision).Then(edit).CommitAsync(Cancellation);
                    await (random.Next(10) == 0 ? store.CompactAsync((await store.PutAsync("k", "")).Revision) : Task.CompletedTask);
                }
                else
                {
                    await shop.Call("register", $"{customer}/e{random.Next(30)},t0,{tag}");
                }
            });
        }
    }

    // The states change while no entry can be added.
    private static async Task Fill(GranaryClient store)
    {
        foreach (var bytes in (int[])[500_000, 10_000, 100])
        {
            var value = () => RandomNumberGenerator.GetBytes(bytes);
            for (var i = 0; await Record.ExceptionAsync(() => store.PutAsync($"filler/{bytes}/{i}", value())) is null; i++)
            {
                Assert.True(i < 1000, "the store does not fill");
            }
        }

        await store.DeleteAsync(KeyRange.Prefix($"{Customers}c1"), cancellationToken: Cancellation);
    }

    private async Task Compare(ShopInstance shop, GranaryClient store)
    {
        var all = (await store.RangeAsync(KeyRange.Prefix(Customers), cancellationToken: Cancellation)).KeyValues;
        foreach (var query in Enumerable.Range(0, 4).Select(i => $"tag/t{i}").Concat(Enumerable.Range(0, 30).Select(i => $"email/e{i}")))
        {
            var holders = all.Where(one => $"{one.Value}".Contains($"\"{query.Split('/')[1]}\"", StringComparison.Ordinal)).ToList();
            var found = await shop.Call("find", query);
            Assert.True(string.Join(' ', holders.Select(one => $"{one.Key}".Split('/')[^2])) == found,
                $"seed {_seed}: {query} finds {found}");
            Assert.True(query[0] == 't' || holders.Count < 2, $"seed {_seed}: {query} is not unique");
        }
    }
}
