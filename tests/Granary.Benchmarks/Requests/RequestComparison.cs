using System.Diagnostics;
using System.Text.RegularExpressions;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Requests;

/// <summary>Times each of the <see cref="TimedRequests"/> for one client, beside etcd, with few keys and with many.</summary>
internal sealed class RequestComparison(int manyKeys, int rounds, string only, Report report)
{
    private const int FewKeys = 1000;

    // A larger store has colder caches, which accounts for less than this.
    private const int MaxSlowdown = 10;

    private static readonly TimeSpan RoundTime = TimeSpan.FromMilliseconds(100);

    public async Task Run(CancellationToken cancellationToken)
    {
        foreach (var (title, members) in (IEnumerable<(string, int)>)[("one server", 1), ("a follower", 3)])
        {
            var few = await Measure(members, FewKeys, cancellationToken);
            Print($"Requests a second of one client at {title}, {FewKeys:N0} keys", few, few);
            var many = await Measure(members, manyKeys, cancellationToken);
            Print($"Requests a second of one client at {title}, {manyKeys:N0} keys", many, few);
        }
    }

    private static async Task<double> RateOf(TimedRequest request, RequestTarget target)
    {
        var clock = Stopwatch.StartNew();
        var counts = await Task.WhenAll(Enumerable.Range(0, request.Callers).Select(_ => Repeat()));
        return counts.Sum() / clock.Elapsed.TotalSeconds;

        async Task<int> Repeat()
        {
            var count = 0;
            for (; count == 0 || clock.Elapsed < RoundTime; count++)
            {
                await request.Send(target);
            }

            return count;
        }
    }

    private static async Task<RequestTarget> Fill(RaftGroup group, int keys, CancellationToken cancellationToken)
    {
        var leader = await group.Leader(cancellationToken);
        return await RequestTarget.Fill(group.Servers.OrderBy(server => server == leader).First(), keys, cancellationToken);
    }

    private async Task<List<Rates>> Measure(int members, int keys, CancellationToken cancellationToken)
    {
        Console.Error.WriteLine($"{members} members, {keys} keys");
        if (members == 1)
        {
            await using var etcd = await Server.Start(Product.Etcd, cancellationToken, LoadedServer.Quota);
            await using var granary = await Server.Start(Product.Granary, cancellationToken, LoadedServer.Quota);
            return await Measure(RequestTarget.Fill(etcd, keys, cancellationToken), RequestTarget.Fill(granary, keys, cancellationToken));
        }

        await using var etcds = await RaftGroup.Start(Product.Etcd, members, cancellationToken, LoadedServer.Quota);
        await using var granaries = await RaftGroup.Start(Product.Granary, members, cancellationToken, LoadedServer.Quota);
        return await Measure(Fill(etcds, keys, cancellationToken), Fill(granaries, keys, cancellationToken));
    }

    private async Task<List<Rates>> Measure(Task<RequestTarget> fillingEtcd, Task<RequestTarget> fillingGranary)
    {
        await using var etcd = await fillingEtcd;
        await using var granary = await fillingGranary;
        List<Rates> rates = [];
        foreach (var request in TimedRequests.All.Where(request => Regex.IsMatch(request.Name, only)))
        {
            // The servers take turns, and the first round warms up.
            List<(double Etcd, double Granary)> results = [];
            for (var round = 0; round <= rounds; round++)
            {
                results.Add((await RateOf(request, etcd), await RateOf(request, granary)));
            }

            results.RemoveAt(0);
            rates.Add(new Rates(request, Median.Of(results, static one => one.Etcd), Median.Of(results, static one => one.Granary)));
        }

        return rates;
    }

    private void Print(string title, List<Rates> rates, List<Rates> withFewKeys)
    {
        var table = report.Table(title);
        foreach (var (row, few) in rates.Zip(withFewKeys).OrderBy(static pair => pair.First.Granary / pair.First.Etcd))
        {
            var grows = !row.Request.NeedsAllKeys && few.Granary > MaxSlowdown * row.Granary;
            table.Row(grows ? $"{row.Request.Name} **(grows with the keys)**" : row.Request.Name, "F1", Better.More, row.Etcd, row.Granary);
        }
    }

    private sealed record Rates(TimedRequest Request, double Etcd, double Granary);
}
