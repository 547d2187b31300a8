using System.Globalization;
using Granary.Benchmarks.Load;
using Granary.TestSupport;

namespace Granary.Benchmarks.Profiles;

/// <summary>Breaks down the CPU time of one request by layer, for Granary under a load of many clients.</summary>
internal sealed class Budget(TimeSpan warmup, TimeSpan duration, TextWriter output)
{
    private const int Clients = 100;

    private static readonly (string Title, Workload Workload)[] Columns =
    [
        ("put", Workload.Put),
        ("range of one key", Workload.Range),
        ("txn of 8 puts", Workload.TxnOfPuts),
    ];

    private readonly KeySpace _keys = new(100_000, 16, 256, seed: 1);

    public async Task Run(CancellationToken cancellationToken)
    {
        var measured = new List<(double Microseconds, IReadOnlyDictionary<string, double> Shares)>();
        foreach (var (title, workload) in Columns)
        {
            Console.Error.WriteLine($"budget: {title}");
            measured.Add(await Measure(workload, cancellationToken));
        }

        output.WriteLine();
        output.WriteLine($"| server CPU, µs | {string.Join(" | ", Columns.Select(static column => column.Title))} |");
        output.WriteLine($"|---|{string.Concat(Columns.Select(static _ => "---:|"))}");
        foreach (var layer in measured.SelectMany(static column => column.Shares.Keys).Distinct()
            .OrderByDescending(layer => measured.Sum(column => column.Shares.GetValueOrDefault(layer))))
        {
            Row(layer, column => column.Microseconds * column.Shares.GetValueOrDefault(layer));
        }

        Row("**together**", static column => column.Microseconds);

        void Row(string name, Func<(double Microseconds, IReadOnlyDictionary<string, double> Shares), double> figure) => output.WriteLine(
            $"| {name} | {string.Join(" | ", measured.Select(column => figure(column).ToString("F1", CultureInfo.InvariantCulture)))} |");
    }

    private async Task<(double Microseconds, IReadOnlyDictionary<string, double> Shares)> Measure(Workload workload, CancellationToken cancellationToken)
    {
        await using var server = await Server.Start(Product.Granary, cancellationToken);
        await Fill.Run(new Uri(server.Address), _keys, cancellationToken);
        var load = new LoadOptions
        {
            Endpoints = [new Uri(server.Address)],
            Workload = workload,
            Clients = Clients,
            Keys = _keys,
            Warmup = warmup,
            Duration = duration,
            ServerProcessId = server.ProcessId,
        };
        await LoadRun.Run(load, cancellationToken);
        var running = LoadRun.Run(load with { Warmup = TimeSpan.FromSeconds(1) }, cancellationToken);
        var shares = await StackSamples.Take(server.ProcessId, duration, cancellationToken);
        return ((await running).ServerCpuMicrosecondsPerRequest!.Value, shares);
    }
}
