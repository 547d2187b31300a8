using System.CommandLine;
using System.Globalization;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos.Admin;
using Spectre.Console;
using Spectre.Console.Rendering;

namespace Granary.Server.Commands;

/// <summary>Formats and prints the reports of commands. Cells are never markup, because they hold users' keys and names.</summary>
internal static class Reports
{
    private const int RedirectedWidth = 200;

    public static Option<bool> JsonOption() => new("--json") { Description = "Print the response once as one line of JSON, with keys in base64." };

    public static void PrintJson(IMessage response) =>
        Console.WriteLine(new JsonFormatter(JsonFormatter.Settings.Default.WithFormatDefaultValues(true).WithPreserveProtoFieldNames(true)).Format(response));

    public static void Print(IRenderable report)
    {
        if (Console.IsOutputRedirected)
        {
            // Keeps each row on one line, for scripts.
            AnsiConsole.Profile.Width = RedirectedWidth;
        }

        AnsiConsole.Write(report);
    }

    public static void Warn(IEnumerable<string> warnings)
    {
        foreach (var warning in warnings)
        {
            Console.Error.WriteLine($"granary: warning: {warning}");
        }
    }

    /// <summary>A table whose columns after the first <paramref name="textColumns"/> hold figures.</summary>
    public static Table Table(int textColumns, string[] heads, IEnumerable<string[]> rows)
    {
        var table = new Table().Border(TableBorder.Rounded);
        table.AddColumns([.. heads.Select((head, at) => at < textColumns ? new TableColumn(head) : new TableColumn(head).RightAligned().NoWrap())]);
        foreach (var row in rows)
        {
            table.AddRow(row.Select(static cell => new Text(cell)));
        }

        return table;
    }

    /// <summary>The remarks below a report.</summary>
    public static Rows Notes(Coverage coverage)
    {
        List<string> notes = [$"~ marks an estimate. Rates are per second, over the last {coverage.RateWindowSeconds} seconds, on all members."];
        if (coverage.Scanning)
        {
            notes.Add("The server is still reading its store after a start, so estimated sizes are too low.");
        }

        if (coverage.MissingMembers.Count > 0)
        {
            notes.Add($"The requests and watchers of these members are missing: {string.Join(", ", coverage.MissingMembers.Select(Name))}.");
        }

        return new Rows(notes.Select(static note => new Text(note)));
    }

    public static string Key(ByteString key) => KeyText.Escape(key.Span);

    public static string Name(string name) => Key(ByteString.CopyFromUtf8(name));

    public static string Count(long count, bool isEstimate = false) => Mark(isEstimate) + count.ToString("N0", CultureInfo.InvariantCulture);

    public static string Size(long bytes, bool isEstimate = false) => Mark(isEstimate) + ByteSize.Text(bytes);

    public static string Rate(double rate, Coverage coverage) => Mark(coverage.RatesEstimated) + rate.ToString(rate < 10 ? "0.#" : "N0", CultureInfo.InvariantCulture);

    private static string Mark(bool isEstimate) => isEstimate ? "~" : "";
}
