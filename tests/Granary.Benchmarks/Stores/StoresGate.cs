using System.Globalization;
using System.Text.RegularExpressions;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Stores;

/// <summary>Checks that three members can host a number of stores: their fixed costs, and their elections while one is busy.</summary>
internal sealed partial class StoresGate(StoresOptions options, Report report, CancellationToken stop)
{
    public async Task Run(TimeSpan loadDuration)
    {
        await using var fleet = new GranaryFleet(options, stop);
        await fleet.Start();
        var without = (Cores: await fleet.IdleCores(), Megabytes: fleet.PssMegabytes);
        await fleet.CreateStores();
        var leaders = await fleet.Leaders();
        var idle = (Cores: await fleet.IdleCores(), Megabytes: fleet.PssMegabytes);
        var perReplica = (idle.Megabytes - without.Megabytes) / (options.Stores * StoreFleet.Machines);

        var table = report.Table("Three idle members", "no stores", $"{options.Stores} stores");
        table.Targets.Add(new Target(table.Title, "PSS per replica", Better.Less, 8, perReplica, " MB"));
        table.Targets.Add(new Target(table.Title, "cores", Better.Less, 0.6, idle.Cores, Unit: ""));
        table.Row("PSS, MB", "N0", Better.Less, without.Megabytes, idle.Megabytes);
        table.Row("PSS per replica, MB", "F2", Better.Less, 0, perReplica);
        table.Row("cores", "F3", Better.Less, without.Cores, idle.Cores);

        // The compactions keep the store below its quota.
        var load = new LoadOptions { Endpoints = [leaders[0]], Duration = loadDuration, CompactionInterval = TimeSpan.FromSeconds(30) };
        var before = await SumOfTerms(fleet);
        var result = await LoadRun.Run(load, stop);
        var after = await SumOfTerms(fleet);
        await Console.Error.WriteLineAsync($"The busy store: {result}");

        table = report.Table($"{load.Clients} clients write to one store for {loadDuration.TotalSeconds} s", "before", "after");
        table.Targets.Add(new Target(table.Title, "elections in all stores", Better.Less, 0, after - before, Unit: ""));
        table.Targets.Add(new Target(table.Title, "failed calls", Better.Less, 0, result.Errors, Unit: ""));
        table.Row("sum of the stores' terms", "N0", Better.Less, before, after);
        table.Row("PSS, MB", "N0", Better.Less, idle.Megabytes, fleet.PssMegabytes);
    }

    [GeneratedRegex("""^granary_named_store_term\{.*store="([^"]+)".*\} (\d+)""", RegexOptions.Multiline)]
    private static partial Regex TermSeries();

    private async Task<long> SumOfTerms(GranaryFleet fleet)
    {
        // A replica reports a new term only when it has a leader.
        await fleet.AwaitReady();
        Dictionary<string, long> terms = [];
        foreach (var server in fleet.Servers)
        {
            using var http = Channels.Http(server.Address);
            foreach (Match series in TermSeries().Matches(await http.GetStringAsync(new Uri("/metrics", UriKind.Relative), stop)))
            {
                var store = series.Groups[1].Value;
                terms[store] = Math.Max(terms.GetValueOrDefault(store), long.Parse(series.Groups[2].Value, CultureInfo.InvariantCulture));
            }
        }

        return terms.Count == options.Stores
            ? terms.Values.Sum()
            : throw new InvalidOperationException($"The metrics have the terms of {terms.Count} stores instead of {options.Stores}.");
    }
}
