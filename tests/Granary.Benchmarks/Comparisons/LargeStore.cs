using System.Diagnostics;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Takes a large store through each operation whose cost grows with its size.</summary>
/// <param name="keyCount">The number of keys, with 4 KB each that do not compress.</param>
/// <param name="members">The number of members.</param>
/// <param name="limitMebibytes">The memory limit of each member's control group; 0 for none.</param>
/// <param name="report">Receives the results.</param>
internal sealed class LargeStore(int keyCount, int members, int limitMebibytes, Report report)
{
    private const int ValueBytes = 4096;

    private static readonly TimeSpan Deadline = TimeSpan.FromHours(1);

    private readonly KeySpace _keys = new(keyCount, KubernetesObjects.KeyBytes, ValueBytes, seed: 1);

    public async Task Run(CancellationToken cancellationToken)
    {
        // Each member's store, and two more copies during a snapshot or a join.
        var (needed, free) = ((members + 2.5) * keyCount * ValueBytes, new DriveInfo(Path.GetTempPath()).AvailableFreeSpace);
        if (needed > free)
        {
            throw new IOException($"The run needs {needed / 1e9:F0} GB of disk space, but {free / 1e9:F0} GB are free: lower --keys.");
        }

        var limits = Enumerable.Range(0, limitMebibytes > 0 ? members : 0)
            .Select(_ => new MemoryLimit((long)limitMebibytes << 20)).ToList();
        try
        {
            await using var group = new RaftGroup(Product.Granary, "--quota-backend-bytes=1000GiB");
            foreach (var (server, limit) in group.Prepare(members).Zip(limits))
            {
                server.Launcher = limit.Launcher;
            }

            await group.StartAll(cancellationToken);
            await Run(group, cancellationToken);
        }
        finally
        {
            limits.ForEach(static limit => limit.Dispose());
        }
    }

    private async Task Run(RaftGroup group, CancellationToken cancellationToken)
    {
        var leader = await group.AwaitLeader(Deadline, cancellationToken);
        var other = group.Servers.FirstOrDefault(server => server != leader) ?? leader;
        var load = new LoadOptions { Endpoints = [new Uri(leader.Address)], Keys = _keys, Workload = Workload.Mixed };
        report.Output.WriteLine($"\n### {keyCount:N0} keys of 4 KB, members: {members}");
        report.Output.WriteLine("| | time, s | highest RSS so far, MB | disk of a member, MB | |\n|---|---:|---:|---:|---|");
        await Step("fill", () => Fill.Run(load.Endpoints[0], _keys, cancellationToken));
        await Step("80 % gets and 20 % puts", () => LoadRun.Run(load, cancellationToken));
        await Step("puts", () => LoadRun.Run(load with { Workload = Workload.Put, Turn = 1 }, cancellationToken));
        var pages = load with { Workload = Workload.Page, Connections = 1, Turn = 2 };
        await Step("pages, 1 client", () => LoadRun.Run(pages with { Clients = 1 }, cancellationToken));
        await Step("pages, 10 clients", () => LoadRun.Run(pages with { Clients = 10 }, cancellationToken));
        await Step("compaction", () => ServerDisk.Compact(leader, cancellationToken));
        if (members > 1)
        {
            await other.Kill(cancellationToken);
            await Step("a member joins under load", () => LoadDuring(group.Readmit(other, cancellationToken), load, cancellationToken));
        }
        else
        {
            var file = Path.Combine(leader.Home, "snapshot");
            await Step("snapshot", () => Succeed(Tool.StartEtcdctl(leader, "snapshot", "save", file), cancellationToken));
            await Step("restore", () =>
                Succeed(Tool.StartGranary("snapshot", "restore", file, "--data-dir", file + ".data"), cancellationToken));
        }

        await other.Kill(cancellationToken);
        await Step("start after SIGKILL", () => other.StartAgain(cancellationToken));

        async Task Step(string name, Func<Task> run)
        {
            var start = Stopwatch.GetTimestamp();
            var running = run();
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
            if (!running.IsCompletedSuccessfully || group.Servers.Any(static server => !server.IsRunning))
            {
                throw new InvalidOperationException($"The step '{name}' failed, or a member exited.\n{group.Logs}", running.Exception);
            }

            var detail = running is Task<LoadResult> loading && await loading is var result
                ? $"{result.RequestsPerSecond:F0} req/s, p99.9 {result.P999Milliseconds:F0} ms, {result.Errors} errors {result.FirstError}"
                : "";
            var rss = group.Servers.Max(static server => ProcessSample.PeakRssMegabytes(server.ProcessId));
            report.Output.WriteLine($"| {name} | {seconds:F1} | {rss:F0} | {ServerDisk.Megabytes(leader):F0} | {detail} |");
        }
    }

    // Returns the slowest of several short loads.
    private static async Task<LoadResult> LoadDuring(Task work, LoadOptions load, CancellationToken cancellationToken)
    {
        var results = new List<LoadResult>();
        do
        {
            var next = load with { Clients = 10, Warmup = TimeSpan.Zero, Duration = TimeSpan.FromSeconds(3), Turn = 100 + results.Count };
            results.Add(await LoadRun.Run(next, cancellationToken));
        }
        while (!work.IsCompleted);
        await work;
        return results.MinBy(static result => result.RequestsPerSecond)! with { Errors = results.Sum(static result => result.Errors) };
    }

    private static async Task Succeed(Process process, CancellationToken cancellationToken)
    {
        if (await Tool.End(process, cancellationToken) is { ExitCode: not 0 } failed)
        {
            throw new InvalidOperationException(failed.All);
        }
    }
}
