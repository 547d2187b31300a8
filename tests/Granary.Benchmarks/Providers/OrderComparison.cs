using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Benchmarks.Providers;

/// <summary>Compares an embedded store with Redis for orders with nested lines, which grains save and read.</summary>
internal sealed class OrderComparison(CompareOptions options, int manyOrders, Report report)
{
    private const int FewOrders = 1000;
    private const int Callers = 100;

    public async Task Run(CancellationToken cancellationToken)
    {
        await using var redis = await RedisServer.Start(cancellationToken);
        await using var onRedis = await ComparedSilo.Start("Redis", silo => OrleansComparison.AddRedis(silo, $"127.0.0.1:{redis.Port}"));
        await using var embedded = await ComparedSilo.Start("embedded Granary", OrleansProviders.AddGranary);
        var table = report.Table("Calls a second to grains with an order", onRedis.Name, embedded.Name);
        (string Size, int Lines, int Count)[] cases =
            [("300 bytes", 2, FewOrders), ("4 KB", 40, FewOrders), ("100 KB", 1000, FewOrders), ("300 bytes", 2, manyOrders)];
        foreach (var (size, lines, count) in cases)
        {
            Orders[] sides = [new(onRedis, lines, count), new(embedded, lines, count)];
            foreach (var orders in sides)
            {
                await orders.Fill(cancellationToken);
            }

            await Compare("save", Callers, static grain => grain.Change());
            await Compare("read", Callers, static grain => grain.Reload());
            await Compare("save", callers: 1, static grain => grain.Change());

            // The stores take turns, and the first round warms up.
            async Task Compare(string work, int callers, Func<IOrderGrain, Task> call)
            {
                List<(double Redis, double Granary)> rounds = [];
                while (rounds.Count <= options.Rounds)
                {
                    rounds.Add((await RateOf(sides[0]), await RateOf(sides[1])));
                }

                rounds.RemoveAt(0);
                var name = $"{work} {size}, {count:N0} orders, {(callers == 1 ? "one caller" : $"{callers} callers")}";
                var (other, own) = (Median.Of(rounds, static one => one.Redis), Median.Of(rounds, static one => one.Granary));
                table.Row(name, "F0", Better.More, other, own);

                async Task<double> RateOf(Orders orders) =>
                    (await new ClientLoad(options).Measure(callers, _ => call(orders.Next()), cancellationToken)).PerSecond;
            }
        }
    }

    private sealed class Orders(ComparedSilo silo, int lines, int count)
    {
        private readonly IGrainFactory _grains = silo.Services.GetRequiredService<IGrainFactory>();

        public IOrderGrain Next() => GrainOf(Random.Shared.Next(count));

        // Through the provider, so that the first call to a grain activates it.
        public Task Fill(CancellationToken cancellationToken)
        {
            var storage = silo.Services.GetRequiredKeyedService<IGrainStorage>(OrleansProviders.Name);
            var parallel = new ParallelOptions { MaxDegreeOfParallelism = Callers, CancellationToken = cancellationToken };
            return Parallel.ForAsync(0, count, parallel, async (number, _) =>
                await storage.WriteStateAsync("order", GrainOf(number).GetGrainId(), new GrainState<NestedOrder>(NestedOrder.Of(lines))));
        }

        private IOrderGrain GrainOf(int number) => _grains.GetGrain<IOrderGrain>($"{lines}-{count}-{number}");
    }
}
