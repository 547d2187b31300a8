using System.CommandLine;
using Google.Protobuf;
using Granary.Client;
using Granary.Mvcc.Keys;
using Spectre.Console;

namespace Granary.Server.Commands;

/// <summary><c>granary ranges</c>: lists, splits and merges the key ranges of a running cluster.</summary>
internal static class RangesCommand
{
    public static Command Create() => new("ranges", "List, split and merge key ranges. Each range has its own grain and write queue.")
    {
        List(),
        Change("split", "Start a range at a key. The server never removes that boundary by itself.", "A range starts at", static (admin, key, token) => admin.SplitRangeAsync(key.Memory, token)),
        Change("merge", "Merge the range that starts at a key with the previous one.", "Merged the ranges at", static (admin, key, token) => admin.MergeRangeAsync(key.Memory, token)),
    };

    private static Command List()
    {
        var json = Reports.JsonOption();
        return ServerArguments.WithAction(new Command("list", "Show the bounds, size, request rates and grain of each range.") { json }, async (parsed, admin, cancellationToken) =>
        {
            var list = await admin.ListRangesAsync(cancellationToken);
            if (parsed.GetValue(json))
            {
                Reports.PrintJson(list);
                return;
            }

            var table = Reports.Table(4, ["start", "end", "boundary", "grain", "keys", "bytes", "reads", "writes"], list.Ranges.Select(range => (string[])
            [
                range.Start.IsEmpty ? "(first)" : Reports.Key(range.Start),
                range.End.IsEmpty ? "(last)" : Reports.Key(range.End),
                range.Start.IsEmpty ? "" : range.Pinned ? "pinned" : "automatic",
                range.Grain,
                Reports.Count(range.Keys, range.LiveEstimated),
                Reports.Size(range.LiveBytes, range.LiveEstimated),
                Reports.Rate(range.ReadsPerSecond, list.Coverage),
                Reports.Rate(range.WritesPerSecond, list.Coverage),
            ]));
            Reports.Print(new Rows(table, Reports.Notes(list.Coverage)));
        });
    }

    private static Command Change(string name, string description, string result, Func<IKeyspaceAdministration, ByteString, CancellationToken, Task> change)
    {
        var text = new Argument<string>("KEY") { Description = @"The first key after the boundary. \xNN stands for any byte." };
        return ServerArguments.WithAction(new Command(name, description) { text }, async (parsed, admin, cancellationToken) =>
        {
            var key = KeyText.Unescape(parsed.GetRequiredValue(text));
            await change(admin, key, cancellationToken);
            Console.WriteLine($"{result} {KeyText.Quoted(key)}.");
        });
    }
}
