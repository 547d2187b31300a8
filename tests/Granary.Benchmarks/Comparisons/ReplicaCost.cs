using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Measures the leader's CPU time per put as read replicas join three voters.</summary>
internal sealed class ReplicaCost(CompareOptions options, Report report)
{
    public async Task Run(CancellationToken cancellationToken)
    {
        // The replicas share the machine's CPUs, which must not cause an election.
        await using var group = await RaftGroup.Start(Product.Granary, 3, cancellationToken, "--election-timeout=5000");
        var leader = await group.AwaitLeader(TimeSpan.FromMinutes(1), cancellationToken);
        var load = new LoadOptions
        {
            Endpoints = [new Uri(leader.Address)],
            Keys = Comparison.KeySpace(10_000),
            Warmup = options.Warmup,
            Duration = options.Duration,
            ServerProcessId = leader.ProcessId,
        };
        var without = await Measure();
        var table = report.Table("The leader's CPU per put of 100 clients, µs", "without", "with");
        foreach (var count in (int[])[1, 4, 16])
        {
            while (group.Servers.Count < 3 + count)
            {
                await group.PrepareReadReplica().StartAgain(cancellationToken);
            }

            table.Row($"read replicas: {count}", "F1", Better.Less, without, await Measure());
        }

        async Task<double> Measure()
        {
            var result = await LoadRun.Run(load, cancellationToken);
            Console.Error.WriteLine($"{group.Servers.Count} members: {result}");
            await ServerDisk.Compact(leader, cancellationToken);
            return result.ServerCpuMicrosecondsPerRequest!.Value;
        }
    }
}
