using Granary.TestSupport;

namespace Granary.Benchmarks.Reports;

/// <summary>The date, machine, command and builds of a measurement.</summary>
/// <param name="Date">The start time, in UTC.</param>
/// <param name="Command">This program's command line.</param>
/// <param name="Machine">The machine that was used.</param>
/// <param name="Granary">The build of Granary.</param>
/// <param name="Etcd">The version of the available etcd; null if there is none.</param>
internal sealed record Conditions(DateTime Date, string Command, Machine Machine, string Granary, string? Etcd)
{
    public static async Task<Conditions> Now(string granary, CancellationToken cancellationToken) =>
        new(DateTime.UtcNow, CommandLine(), Machine.This(), granary, await EtcdVersion(cancellationToken));

    private static string CommandLine() =>
        string.Join(' ', Environment.GetCommandLineArgs()[1..].Select(static argument => argument.Contains(' ', StringComparison.Ordinal) ? $"'{argument}'" : argument));

    private static async Task<string?> EtcdVersion(CancellationToken cancellationToken)
    {
        string etcd;
        try
        {
            etcd = EtcdBinaries.Etcd;
        }
        catch (InvalidOperationException)
        {
            // Not every command needs etcd.
            return null;
        }

        var run = await Tool.End(Tool.Start(etcd, ["--version"]), cancellationToken);
        return run.Output.Split('\n')[0].Split(' ')[^1];
    }
}
