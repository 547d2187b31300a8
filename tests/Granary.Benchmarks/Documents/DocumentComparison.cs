using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Providers;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;
using Marten;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Benchmarks.Documents;

/// <summary>Compares indexes and messages with Marten and Wolverine on PostgreSQL. Grains make all calls.</summary>
internal sealed class DocumentComparison(CompareOptions options, Report report)
{
    private const int Customers = 100_000;
    private const int Scores = 1000;
    private const int Callers = 50;
    private const int PageSize = 50;
    private const int MessagesPerRound = 20_000;

    private long _changes;

    public async Task Run(CancellationToken cancellationToken)
    {
        await using var postgres = await PostgresServer.Start(cancellationToken);
        var connection = postgres.ConnectionString();
        await using var marten = await ComparedSilo.Start("Marten", silo => MartenCustomerGrain.Configure(silo, connection));
        await using var granary = await ComparedSilo.Start("embedded Granary", GranaryCustomerGrain.Configure);
        Product theirs = new(marten, typeof(MartenCustomerGrain)), ours = new(granary, typeof(GranaryCustomerGrain));
        await FillMarten(marten.Services.GetRequiredService<IDocumentStore>(), cancellationToken);
        await postgres.Execute("VACUUM ANALYZE", cancellationToken);
        await ForEach(Customers, id => ours[id].Change(EmailOf(id), id % Scores));

        var table = report.Table($"Indexes and messages a second, with {Customers:N0} states", "Marten and Wolverine", "embedded Granary");
        await Calls($"find by e-mail, {Callers} callers", 2, Callers, Find);
        await Calls($"a page of {PageSize}, {Callers} callers", 2, Callers, ReadPage);
        await Calls($"a page of {PageSize}, one caller", 2, 1, ReadPage);
        await Calls("count half of the states", 2, 1, static async grain => Require(await grain.CountBelow(Scores / 2), Customers / 2));
        await Calls("count all", 2, 1, static async grain => Require(await grain.CountAll(), Customers));
        await Calls($"change both values, {Callers} callers", 3, Callers, Change);
        await Calls("change both values, one caller", 1.5, 1, Change);
        await Messages("inbox: messages that change a state once", static grain => grain.Notify());
        await Messages("outbox: the same, each sent with a write", static grain => grain.Order(dueAt: null));
        await Messages("scheduled: the same, due after 100 ms", static grain => grain.Order(DateTimeOffset.UtcNow.AddMilliseconds(100)));

        Task Calls(string name, double target, int callers, Func<ICustomerGrain, Task> call) => Compare(name, target, async product =>
            (await new ClientLoad(options).Measure(callers, key => call(product[IdOf(key)]), cancellationToken)).PerSecond);

        Task Messages(string name, Func<ICustomerGrain, Task> send) => Compare(name, target: 3, async product =>
        {
            return MessagesPerRound / (await Tally.Arrivals.Measure(MessagesPerRound, SendAll, cancellationToken)).TotalSeconds;

            Task SendAll() => ForEach(MessagesPerRound, id => send(product[id]));
        });

        Task ForEach(int count, Func<int, Task> call) => Parallel.ForAsync(
            1, count + 1, new ParallelOptions { MaxDegreeOfParallelism = Callers, CancellationToken = cancellationToken },
            async (id, _) => await call(id));

        // The products take turns, and the first round warms up.
        async Task Compare(string name, double target, Func<Product, Task<double>> measure)
        {
            List<(double Theirs, double Ours)> rounds = [];
            while (rounds.Count <= options.Rounds)
            {
                rounds.Add((await measure(theirs), await measure(ours)));
            }

            rounds.RemoveAt(0);
            var (other, own) = (Median.Of(rounds, static one => one.Theirs), Median.Of(rounds, static one => one.Ours));
            table.Row(name, "F0", Better.More, other, own, isPrincipal: true, target);
        }
    }

    private static string EmailOf(long number) => $"user{number}@example.com";

    private static int IdOf(string key) => int.Parse(key.AsSpan(key.IndexOf('/') + 1), provider: null) + 1;

    private static Task Find(ICustomerGrain grain) => grain.Find(EmailOf(Random.Shared.Next(1, Customers)));

    private static async Task ReadPage(ICustomerGrain grain) =>
        Require(await grain.ReadPage(Random.Shared.Next(Scores), PageSize), PageSize);

    private static void Require(long results, long expected) => ArgumentOutOfRangeException.ThrowIfNotEqual(results, expected);

    private static async Task FillMarten(IDocumentStore store, CancellationToken cancellationToken)
    {
        var all = Enumerable.Range(1, Customers).Select(static id => new Customer { Id = id, Email = EmailOf(id), Score = id % Scores });
        await store.BulkInsertAsync(all.ToList(), cancellation: cancellationToken);
        var tallies = Enumerable.Range(1, Tally.Instances).Select(static id => new Tally { Id = id });
        await store.BulkInsertAsync(tallies.ToList(), cancellation: cancellationToken);
    }

    private Task Change(ICustomerGrain grain)
    {
        var number = Customers + Interlocked.Increment(ref _changes);
        return grain.Change(EmailOf(number), (int)(number % Scores));
    }

    private sealed class Product(ComparedSilo silo, Type grainClass)
    {
        private readonly IGrainFactory _grains = silo.Services.GetRequiredService<IGrainFactory>();

        public ICustomerGrain this[int id] => _grains.GetGrain<ICustomerGrain>(id, grainClass.FullName);
    }
}
