using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Providers;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Documents;

/// <summary>Compares indexes and messages with Marten and Wolverine on PostgreSQL. Grains make all calls.</summary>
internal sealed class DocumentComparison(CompareOptions options, Report report)
{
    public async Task Run(CancellationToken cancellationToken)
    {
        await using var postgres = await PostgresServer.Start(cancellationToken);
        await using var marten = new MartenProcess(postgres.ConnectionString(), options);
        await using var granary = await ComparedSilo.Start("embedded Granary", GranaryCustomerGrain.Configure);
        var load = new CustomerLoad(granary.Services, typeof(GranaryCustomerGrain), options);
        await load.Fill(cancellationToken);

        var title = $"Indexes and messages a second, with {CustomerLoad.Customers:N0} states";
        var table = report.Table(title, "Marten and Wolverine", "embedded Granary");
        foreach (var workload in load.Workloads)
        {
            // The products take turns, and the first round warms up.
            List<(double Theirs, double Ours)> rounds = [];
            while (rounds.Count <= options.Rounds)
            {
                rounds.Add((await marten.Measure(workload.Name, cancellationToken), await workload.Measure(cancellationToken)));
            }

            rounds.RemoveAt(0);
            var (other, own) = (Median.Of(rounds, static one => one.Theirs), Median.Of(rounds, static one => one.Ours));
            table.Row(workload.Name, "F0", Better.More, other, own, isPrincipal: true, workload.Target);
        }
    }
}
