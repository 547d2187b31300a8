using System.Diagnostics;
using System.Globalization;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Measures what a defragmentation of a large store writes, and how it affects concurrent puts. Granary only.</summary>
internal sealed class DefragmentationBesideLoad(long storeBytes, int valueBytes, CompareOptions options, Report report)
{
    private const int KeyBytes = 16;
    private const int PutsPerSecond = 500;

    // Enough to leave garbage in every file.
    private const int KeysPerOverwrite = 1000;

    public async Task Run(CancellationToken cancellationToken)
    {
        await using var server = await Server.Start(Product.Granary, cancellationToken, "--quota-backend-bytes=-1");
        var endpoint = new Uri(server.Address);
        var keys = new KeySpace((int)(storeBytes / valueBytes), KeyBytes, valueBytes, seed: 1);
        await Fill.Run(endpoint, keys, cancellationToken);
        await Fill.Overwrite(endpoint, keys, keys.Count / KeysPerOverwrite, cancellationToken);
        await ServerDisk.Compact(server, cancellationToken);
        await PacedPuts.Run(endpoint, PutsPerSecond, options.Warmup, cancellationToken);
        var first = Used(server);
        var without = await PacedPuts.Run(endpoint, PutsPerSecond, options.Duration, cancellationToken);
        var second = Used(server);
        var start = Stopwatch.GetTimestamp();
        using var call = new Maintenance.MaintenanceClient(server.Channel).DefragmentAsync(new(), cancellationToken: cancellationToken);
        var with = await PacedPuts.RunWhile(endpoint, PutsPerSecond, _ => !call.ResponseAsync.IsCompleted, cancellationToken);
        await call;
        var took = Stopwatch.GetElapsedTime(start);
        var last = Used(server);

        // Without what the puts alone have used in as much time.
        var written = last.Mebibytes - second.Mebibytes - ((second.Mebibytes - first.Mebibytes) * (took / options.Duration));
        var cpu = last.Cpu - second.Cpu - ((second.Cpu - first.Cpu) * (took / options.Duration));

        var title = string.Create(
            CultureInfo.InvariantCulture, $"Defragmentation of {keys.Count:N0} values of {valueBytes} bytes beside {PutsPerSecond} puts/s");
        var table = report.Table(title, "without", "during");
        table.Row("put p50, ms", "F3", Better.Less, without.P50, with.P50, isPrincipal: true);
        table.Row("put p99, ms", "F3", Better.Less, without.P99, with.P99, isPrincipal: true);
        report.Output.WriteLine(string.Create(
            CultureInfo.InvariantCulture,
            $"\nIt took {took.TotalSeconds:F0} s, used {cpu.TotalSeconds:F0} s of CPU, and wrote {written:F0} MiB."));
    }

    private static (double Mebibytes, TimeSpan Cpu) Used(Server server) =>
        (ProcessSample.DiskWrittenMegabytes(server.ProcessId), ProcessSample.Of(server.ProcessId).Cpu);
}
