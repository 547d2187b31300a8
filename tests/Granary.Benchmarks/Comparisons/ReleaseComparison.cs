using System.Text.Json;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Runs the headline benchmarks of the last release and of this build in turn, each with its own tool and server.</summary>
/// <remarks>It compares their ratios to the peer, which a change in the machine's speed affects less than their rates.</remarks>
internal sealed class ReleaseComparison(int rounds, Report report)
{
    // Ratios vary by about a fifth between runs.
    private const double Tolerance = 0.8;

    private const string Providers = "Orleans' providers: ";
    private const string ThreeMembers = $"{Providers}three members beside Redis";

    private static readonly (string[] Command, string[] Tables, string[] Rows)[] Benchmarks =
    [
        (["compare", "--only", "Kubernetes, recorded objects, 100"], ["Kubernetes"], ["req/s"]),
        (["compare", "--only", "put, 100 clients"], ["put"], ["req/s"]),
        (["compare", "--only", "range"], ["range"], ["req/s"]),
        (["orleans"], [$"{Providers}Granary beside Redis", $"{Providers}embedded Granary beside Redis", ThreeMembers], ["states"]),
        (["indexes", "--quick"], ["Indexes"], ["reads", "writes"]),
    ];

    public async Task Run(CancellationToken cancellationToken)
    {
        Console.Error.WriteLine($"Preparing release {Releases.Last}. The first time, that takes some minutes.");
        var release = await Tool.Build("tools/get-release-checkout", cancellationToken, Releases.Last);
        var releasedTool = Directory
            .GetFiles(Path.Combine(release, "tests/Granary.Benchmarks/bin/Release"), "granary-bench", SearchOption.AllDirectories)
            .Single();
        var table = report.Table("Ratios to the peer", $"release {Releases.Last}", "this build");
        foreach (var (command, tables, rows) in Benchmarks)
        {
            var before = await Measure(releasedTool, Path.Combine(release, "artifacts/server/granary"), command, cancellationToken);
            var after = await Measure(Environment.ProcessPath!, GranaryProgram.UnderTest, command, cancellationToken);
            foreach (var ((title, row), ratio) in after.Where(one => StartsWith(one.Key.Table, tables) && StartsWith(one.Key.Row, rows)))
            {
                if (before.TryGetValue((title, row), out var released))
                {
                    table.Row($"{title}: {row}", "F2", Better.More, released, ratio, isPrincipal: true, Tolerance);
                }
            }
        }
    }

    private static bool StartsWith(string text, string[] starts) => starts.Any(start => text.StartsWith(start, StringComparison.Ordinal));

    private async Task<Dictionary<(string Table, string Row), double>> Measure(
        string tool, string server, string[] command, CancellationToken cancellationToken)
    {
        var file = Path.GetTempFileName();
        try
        {
            string[] arguments = [.. command, "--granary", server, "--rounds", $"{rounds}", "--json", file];
            var run = await Tool.End(Tool.Start(tool, arguments), cancellationToken);
            if (run.ExitCode != 0)
            {
                throw new InvalidOperationException($"{tool} {command[0]} has failed: {run.Error}");
            }

            var json = await File.ReadAllTextAsync(file, cancellationToken);
            return JsonSerializer.Deserialize<Results>(json, JsonSerializerOptions.Web)!.Tables
                .SelectMany(static table => table.Rows, static (table, row) => (Key: (table.Title, row.Name), row.Ratio))
                .ToDictionary(static one => one.Key, static one => one.Ratio ?? double.NaN);
        }
        finally
        {
            File.Delete(file);
        }
    }

    private sealed record Results(ResultTable[] Tables);

    private sealed record ResultTable(string Title, ResultRow[] Rows);

    private sealed record ResultRow(string Name, double? Ratio);
}
