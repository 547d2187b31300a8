using System.Diagnostics;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Stores;

/// <summary>Compares named stores with as many etcd clusters. The products run one after the other, and etcd runs first.</summary>
internal sealed class StoresComparison(StoresOptions options, Report report, CancellationToken stop)
{
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    private readonly Dictionary<StoresPart, Figure[]> _ofEtcd = [];

    public async Task Run(IReadOnlyCollection<StoresPart> parts)
    {
        await Compare(options, [.. parts.Where(static part => part < StoresPart.Shared).Distinct().Order()]);
        await Compare(options with { Stores = 1 }, parts.Contains(StoresPart.Shared) ? [StoresPart.Shared] : []);
    }

    private static Figure[] Creation(StoreFleet fleet) =>
    [
        new("median, s", "F2", Median.Of(fleet.CreationSeconds, static seconds => seconds)),
        new("longest, s", "F2", fleet.CreationSeconds.Max()) { Limit = 2 },
    ];

    private static async Task<Figure[]> Puts(StoreFleet fleet, IEnumerable<Uri> endpoints, double? ratio)
    {
        var (perSecond, errors) = await fleet.Puts(endpoints);
        return [new("total puts per second", "N0", perSecond, Better.More) { Ratio = ratio }, new("failed calls", "N0", errors)];
    }

    private static async Task<SteadyWriter[]> WhileWriting(StoreFleet fleet, IEnumerable<int> machines, Func<SteadyWriter[], Task> work)
    {
        var writers = fleet.Stores.Select(store => new SteadyWriter(machines.Select(one => fleet.EndpointOf(store, one)))).ToArray();
        try
        {
            await work(writers);
            return writers;
        }
        finally
        {
            await Task.WhenAll(writers.Select(static writer => writer.DisposeAsync().AsTask()));
        }
    }

    private async Task Compare(StoresOptions size, StoresPart[] parts)
    {
        if (parts.Length == 0)
        {
            return;
        }

        foreach (var product in (Product[])[Product.Etcd, Product.Granary])
        {
            await using var fleet = StoreFleet.Of(product, size, stop);
            await fleet.Start();
            await fleet.CreateStores();
            await fleet.FillStores();
            foreach (var part in parts)
            {
                var (title, figures) = await Measure(part, fleet);
                if (product == Product.Etcd)
                {
                    _ofEtcd[part] = figures;
                    var texts = figures.Select(static figure => $"{figure.Name}: {figure.Value:0.##}");
                    await Console.Error.WriteLineAsync($"etcd, {part}: {string.Join("; ", texts)}");
                }
                else
                {
                    Print(title, _ofEtcd[part], figures);
                }
            }
        }
    }

    private void Print(string title, Figure[] ofEtcd, Figure[] ofGranary)
    {
        var table = report.Table(title);
        foreach (var (etcd, ours) in ofEtcd.Zip(ofGranary))
        {
            if (ours.Limit is { } limit)
            {
                table.Targets.Add(new Target(title, ours.Name, ours.Better, limit, ours.Value, Unit: ""));
            }

            table.Row(ours.Name, ours.Format, ours.Better, etcd.Value, ours.Value, isPrincipal: ours.Ratio is not null, ours.Ratio);
        }
    }

    private async Task<(string Title, Figure[] Figures)> Measure(StoresPart part, StoreFleet fleet)
    {
        var stores = $"{options.Stores} stores of {options.Megabytes} MB";
        return part switch
        {
            StoresPart.Create => ($"Creating each of {options.Stores} stores", Creation(fleet)),
            StoresPart.Idle => ($"{stores}, idle", [new("cores", "F3", await fleet.IdleCores()) { Ratio = 1 }]),
            StoresPart.Memory => ($"{stores}, ten writes a second in each", await Memory(fleet)),
            StoresPart.Disk => ($"{stores}, on disk", [new("allocated, MB", "N0", (await fleet.DiskMegabytes()).Sum()) { Ratio = 0.25 }]),
            StoresPart.Kill => ($"{stores}, a member is killed", await Kill(fleet)),
            StoresPart.Restart => ($"{stores}, a member restarts", await Restart(fleet)),
            StoresPart.Puts => ($"{stores}, one client at each leader", await Puts(fleet, await fleet.Leaders(), ratio: 1)),
            StoresPart.Shared => (
                $"One store that {options.Stores} clients share by prefix",
                await Puts(fleet, Enumerable.Repeat((await fleet.Leaders())[0], options.Stores), ratio: null)),
            _ => throw new ArgumentOutOfRangeException(nameof(part)),
        };
    }

    private async Task<Figure[]> Memory(StoreFleet fleet)
    {
        const int Readings = 5;
        List<double> megabytes = [];
        var cores = 0.0;
        var writers = await WhileWriting(fleet, Enumerable.Range(0, StoreFleet.Machines), async _ =>
        {
            cores = await fleet.CoresDuring(Task.Delay(options.Duration, stop));
            while (megabytes.Count < Readings)
            {
                await Task.Delay(options.Duration / Readings, stop);
                megabytes.Add(fleet.PssMegabytes);
            }
        });
        return
        [
            new("PSS, MB", "N0", Median.Of(megabytes, static reading => reading)) { Ratio = 0.5 },
            new("cores", "F2", cores),
            new("failed calls", "N0", writers.Sum(static writer => writer.Failed)),
        ];
    }

    private async Task<Figure[]> Kill(StoreFleet fleet)
    {
        List<SteadyWriter> all = [];
        List<double> starts = [];
        foreach (var machine in Enumerable.Range(0, options.Rounds))
        {
            await fleet.Leaders();
            all.AddRange(await WhileWriting(fleet, Enumerable.Range(0, StoreFleet.Machines).Except([machine]), async writers =>
            {
                await AwaitWrites(writers);
                await Task.WhenAll(fleet.ServersOn(machine).Select(server => server.Kill(stop)));
                await AwaitWrites(writers);
            }));
            starts.Add(await SecondsToStart(fleet, machine));
        }

        return
        [
            new("longest write pause of any store, s", "F2", all.Max(static writer => writer.LongestPause.TotalSeconds)) { Limit = 2 },
            new("failed calls at the other members", "N0", all.Sum(static writer => writer.Failed)) { Limit = 0 },
            new("longest start until all replicas are open, s", "F2", starts.Max()) { Limit = 10 },
        ];

        Task AwaitWrites(SteadyWriter[] writers)
        {
            var targets = Array.ConvertAll(writers, static writer => (Writer: writer, Count: writer.Acknowledged + 20));
            return Eventually.Holds("every store accepts writes", AreReached, Deadline, stop);

            Task<bool> AreReached() => Task.FromResult(targets.All(static target => target.Writer.Acknowledged >= target.Count));
        }
    }

    private async Task<Figure[]> Restart(StoreFleet fleet)
    {
        await fleet.Leaders();
        var signaled = Stopwatch.GetTimestamp();
        await Task.WhenAll(fleet.ServersOn(0).Select(server => server.Stop(stop)));
        var shutdown = Stopwatch.GetElapsedTime(signaled).TotalSeconds;
        var start = await SecondsToStart(fleet, 0);
        return
        [
            new("shutdown, s", "F2", shutdown),
            new("start until all replicas are open, s", "F2", start),
            new("total, s", "F2", shutdown + start) { Limit = 10 },
        ];
    }

    private async Task<double> SecondsToStart(StoreFleet fleet, int machine)
    {
        var start = Stopwatch.GetTimestamp();
        await Task.WhenAll(fleet.ServersOn(machine).Select(server => server.StartAgain(stop)));
        await fleet.AwaitReady();
        return Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    private sealed record Figure(string Name, string Format, double Value, Better Better = Better.Less)
    {
        /// <summary>The target for Granary's value divided by etcd's.</summary>
        public double? Ratio { get; init; }

        /// <summary>The target for Granary's value.</summary>
        public double? Limit { get; init; }
    }
}
