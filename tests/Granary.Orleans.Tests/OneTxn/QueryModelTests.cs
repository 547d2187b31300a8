using Granary.Orleans.Tests.Queues;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Tests.OneTxn;

/// <summary>Compares all queries with a scan of the states, through concurrent writers, failed writes, kills and deployments.</summary>
/// <remarks>The writers include silos without the indexes, a second cluster with other definitions, and a plain client.</remarks>
public sealed class QueryModelTests
{
    private const int Grains = 30;

    private static readonly string[] Texts =
        ["", "a", "a/", "a\0", "ab", "a b", "b", "!", "é", "😀", "c1", "c2", "c3", "c4", "c5", "c6"];

    private readonly int _seed = Seeds.Next("GRANARY_SEED");
    private int _silos;

    // Without foreign writers, no two states may have one email.
    private bool _isUniquenessCertain;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Product.Granary, false, Traits = [Tier.Name, Tier.Native])]
    [InlineData(Product.Granary, true)]
    [InlineData(Product.Etcd, true, Traits = [Tier.Name, Tier.Full])]
    public async Task Every_query_agrees_with_a_scan(Product product, bool hasForeignWriters)
    {
        var random = new Random(_seed);
        await using var server = await Server.Start(product, Cancellation);
        await using var cluster = new QueueCluster(server.Address);
        await AddSilo(cluster, hasIndexes: true);
        await Task.WhenAll(cluster.AwaitIndex("email"), cluster.AwaitIndex("age"), cluster.AwaitIndex("tag"));
        await AddSilo(cluster, hasIndexes: true);
        await using var second = new QueueCluster(server.Address);
        await second.AddAccountSilo(silo => silo.AddGranaryIndex<Account>("age", static account => -account.Age)
            .Services.PostConfigure<ClusterOptions>(options => options.ServiceId = cluster.IndexPrefix.Split('/')[1]));
        _isUniquenessCertain = !hasForeignWriters;
        for (var round = 0; round < Tier.Count(quick: 6, full: 40); round++)
        {
            var writers = Enumerable.Range(0, 6).Select(_ => new Random(random.Next())).ToList();
            var writing = Task.WhenAll(writers.Select(writer => Task.Run(() => Write(cluster, hasForeignWriters ? second : null, writer))));
            await Deploy(cluster, round < 2 ? round : random.Next(hasForeignWriters ? 5 : 3));
            await writing;
            await CompareAll(cluster, second, random);
        }
    }

    private static Account RandomAccount(Random random) => new()
    {
        Email = random.Next(4) == 0 ? null : Texts[random.Next(Texts.Length)],
        Age = random.Next(-5, 15),
        Tags = random.GetItems(Texts, random.Next(4)),
        Notes = new string('n', random.Next(5) == 0 ? 2 * AccountCluster.ChunkBytes : 0),
    };

    private static async Task Write(QueueCluster cluster, QueueCluster? second, Random random)
    {
        for (var i = 0; i < 25; i++)
        {
            var key = $"{random.Next(Grains)}";
            var account = random.Next(6) == 0 ? null : RandomAccount(random);

            // The scan shows what a failed write has left.
            var way = second is null ? 0 : random.Next(4);
            var writer = way == 2 ? second! : cluster;
            await Record.ExceptionAsync(() => way == 3 ? cluster.Edit(key, account)
                : account is null ? writer.In(key, static grain => grain.State.ClearStateAsync())
                : writer.Save(key, account));
        }
    }

    private static async Task<List<(string Key, Account State)>> Scan(QueueCluster cluster)
    {
        var storage = cluster.Services.GetRequiredKeyedService<IGrainStorage>("Default");
        List<(string Key, Account State)> all = [];
        foreach (var key in Enumerable.Range(0, Grains).Select(static i => $"{i}").OrderBy(static key => (Bytes)$"{key}/"))
        {
            var state = new GrainState<Account>();
            await storage.ReadStateAsync("account", GrainId.Create("user", key), state, Cancellation);
            all.AddRange(state.RecordExists ? [(key, state.State!)] : []);
        }

        return all;
    }

    private async Task AddSilo(QueueCluster cluster, bool hasIndexes)
    {
        var host = await cluster.AddAccountSilo(hasIndexes ? AccountCluster.AddIndexes : null);
        var faults = new Random(_seed + ++_silos);
        host.Calls().OnWrite = request =>
        {
            lock (faults)
            {
                var fails = FaultyCalls.HasKey(request, "/account/") && faults.Next(20) == 0;
                return Task.FromResult(fails ? (WriteFault)faults.Next(1, 3) : WriteFault.None);
            }
        };
    }

    // The writers call through the oldest silo, which keeps running.
    private async Task Deploy(QueueCluster cluster, int step)
    {
        if (step is 0 or 2 && cluster.Hosts is [_, .., var newest])
        {
            await (step == 0 ? cluster.Kill(newest) : cluster.Stop(newest));
        }

        await (cluster.Hosts.Count < 3 ? AddSilo(cluster, hasIndexes: step < 3) : Task.CompletedTask);
    }

    private async Task CompareAll(QueueCluster cluster, QueueCluster second, Random random)
    {
        var all = await Scan(cluster);
        var states = cluster.States();
        var emails = all.Where(static one => one.State.Email is not null).ToList();
        Assert.True(!_isUniquenessCertain || emails.DistinctBy(static one => one.State.Email).Count() == emails.Count, $"seed {_seed}");
        await Compare(states.List<Account>(typeof(UserGrain), "1"), all.Where(static one => one.Key[0] == '1'));
        var from = random.Next(-6, 10);
        var inRange = all.Where(one => one.State.Age >= from && one.State.Age < from + 8).OrderBy(static one => one.State.Age);
        await Compare(states.FindInRange<Account>("age", from, from + 8), inRange);
        await Compare(second.States().FindInRange<Account>("age"), all.OrderBy(static one => -one.State.Age));
        await Compare(states.FindByPrefix<Account>("email", ""), emails.OrderBy(static one => (Bytes)one.State.Email!));
        foreach (var text in random.GetItems(Texts, 4))
        {
            await Compare(states.Find<Account>("tag", text), all.Where(one => one.State.Tags.Contains(text)));
            var withPrefix = emails.Where(one => one.State.Email!.StartsWith(text, StringComparison.Ordinal));
            await Compare(states.FindByPrefix<Account>("email", text), withPrefix.OrderBy(static one => (Bytes)one.State.Email!));
        }

        async Task Compare(StateQuery<Account> query, IEnumerable<(string Key, Account State)> expected)
        {
            var isDescending = random.Next(2) == 0;
            (query, expected) = isDescending ? (query.Descending(), expected.Reverse()) : (query, expected);
            Assert.True(await query.CountAsync(Cancellation) == expected.Count(), $"seed {_seed}: the count is wrong");
            var found = (await ReadPages(query)).Select(static one => $"{one.GrainId.Key} {one.State!.Age} {one.State.Notes.Length}");
            var scanned = expected.Select(static one => $"{one.Key} {one.State.Age} {one.State.Notes.Length}");
            Assert.True(found.SequenceEqual(scanned), $"seed {_seed}: {string.Join(',', found)} is not {string.Join(',', scanned)}");
        }

        async Task<List<FoundState<Account>>> ReadPages(StateQuery<Account> query)
        {
            List<FoundState<Account>> found = [];
            string? token = null;
            do
            {
                var page = await query.GetPageAsync(random.Next(1, 12), token, Cancellation);
                found.AddRange(page.Items);
                token = page.NextToken;
                Assert.Matches("^[A-Za-z0-9_-]*$", token ?? "");
                await cluster.Store.CompactAsync((await cluster.Store.PutAsync("compacted", "")).Revision);
            }
            while (token is not null);
            return found;
        }
    }
}
