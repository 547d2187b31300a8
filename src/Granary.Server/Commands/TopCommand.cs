using System.CommandLine;
using Granary.Client;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;
using Spectre.Console;
using Spectre.Console.Rendering;
using Order = Granary.Protos.Admin.UsageRequest.Types.Order;

namespace Granary.Server.Commands;

/// <summary><c>granary top</c>: what fills and what loads a running cluster. It refreshes in a terminal, and prints once otherwise.</summary>
internal static class TopCommand
{
    private const int LiveRows = 10;
    private const int LiveClients = 5;

    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(2);

    private static readonly Dictionary<string, Order> Orders = new()
    {
        ["bytes"] = Order.Bytes,
        ["keys"] = Order.Keys,
        ["live"] = Order.LiveBytes,
        ["history"] = Order.HistoryBytes,
        ["reads"] = Order.Reads,
        ["writes"] = Order.Writes,
        ["watchers"] = Order.Watchers,
    };

    public static Command Create()
    {
        var prefix = new Argument<string>("PREFIX") { Description = @"Count only the keys with this prefix. \xNN stands for any byte.", Arity = ArgumentArity.ZeroOrOne };
        var depth = NumberOptions.Count(
            "--depth", "Number of '/'-separated segments after the prefix to group by. [default: 1]", maximum: int.MaxValue);
        var limit = NumberOptions.Count(
            "--limit", "Maximum number of rows, up to 1000. [default: 20, or 10 in a terminal]", maximum: int.MaxValue);
        var sort = new Option<string>("--sort") { Description = "The figure to sort by. [default: bytes, which is live plus history]" }.AcceptOnlyFromAmong([.. Orders.Keys]);
        var json = Reports.JsonOption();
        var command = new Command("top", "Show size and load by prefix, the hottest keys and the busiest clients. In a terminal it refreshes until Ctrl+C.")
        {
            prefix, depth, limit, sort, json,
        };
        return ServerArguments.WithAction(command, async (parsed, admin, cancellationToken) =>
        {
            var isLive = !parsed.GetValue(json) && !Console.IsOutputRedirected && AnsiConsole.Profile.Capabilities.Ansi;
            var request = new UsageRequest
            {
                Prefix = KeyText.Unescape(parsed.GetValue(prefix) ?? ""),
                Depth = (int)(parsed.GetValue(depth) ?? 0),
                Limit = parsed.GetValue(limit) is > 0 and var rows ? (int)rows : isLive ? LiveRows : 0,
                Order = Orders[parsed.GetValue(sort) ?? "bytes"],
            };
            var usage = await admin.GetUsageAsync(request, cancellationToken);
            if (parsed.GetValue(json))
            {
                Reports.PrintJson(usage);
            }
            else if (isLive)
            {
                await AnsiConsole.Live(Screen(usage, LiveClients)).Cropping(VerticalOverflowCropping.Bottom).StartAsync(display => Refresh(display, admin, request, cancellationToken));
            }
            else
            {
                Reports.Print(Screen(usage, int.MaxValue));
            }
        });
    }

    private static async Task Refresh(LiveDisplayContext display, IKeyspaceAdministration admin, UsageRequest request, CancellationToken cancellationToken)
    {
        display.Refresh();
        while (!cancellationToken.IsCancellationRequested)
        {
            try
            {
                await Task.Delay(RefreshInterval, cancellationToken);
                display.UpdateTarget(Screen(await admin.GetUsageAsync(request, cancellationToken), LiveClients));
            }
            catch (Exception) when (cancellationToken.IsCancellationRequested)
            {
                // Ctrl+C is the normal way to end the command.
            }
            catch (GranaryException exception) when (ConnectionFailure.IsTransient(exception))
            {
                display.UpdateTarget(new Text($"Retrying: {ConnectionFailure.Of(exception)}\n"));
            }
        }
    }

    private static Rows Screen(UsageResponse usage, int maxClients)
    {
        var coverage = usage.Coverage;
        var prefixes = Reports.Table(
            1,
            ["prefix", "keys", "live", "history", "reads", "writes", "watchers"],
            usage.Prefixes.Select(row => RowOf(row.Direct ? $"{Reports.Key(row.Prefix)} (direct keys)".TrimStart() : Reports.Key(row.Prefix), row))
                .Append(RowOf(usage.OmittedPrefixes > 0 ? $"total, with {Reports.Count(usage.OmittedPrefixes)} more prefixes" : "total", usage.Total)));
        IRenderable[] load =
        [
            Reports.Table(1, ["hottest keys", "reads", "writes"], usage.HotKeys.Take(maxClients).Select(key => (string[])
                [Reports.Key(key.Key), Reports.Rate(key.ReadsPerSecond, coverage), Reports.Rate(key.WritesPerSecond, coverage)])),
            Clients("users", usage.Users),
            Clients("addresses", usage.Addresses),
        ];
        return new Rows(prefixes, new Columns(load.Where(static table => ((Table)table).Rows.Count > 0).DefaultIfEmpty(Text.Empty)).Collapse(), Reports.Notes(coverage));

        string[] RowOf(string name, PrefixUsage row) =>
        [
            name,
            Reports.Count(row.Keys, row.LiveEstimated),
            Reports.Size(row.LiveBytes, row.LiveEstimated),
            Reports.Size(row.HistoryBytes, row.HistoryEstimated),
            Reports.Rate(row.ReadsPerSecond, coverage),
            Reports.Rate(row.WritesPerSecond, coverage),
            Reports.Count(row.Watchers, row.WatchersEstimated),
        ];

        Table Clients(string head, IEnumerable<ClientLoad> clients) =>
            Reports.Table(1, [head, "requests"], clients.Take(maxClients).Select(client => (string[])[Reports.Name(client.Name), Reports.Rate(client.RequestsPerSecond, coverage)]));
    }
}
