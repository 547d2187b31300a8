using System.Text.RegularExpressions;
using Granary.TestSupport;

namespace Granary.Server.Tests.Commands;

/// <summary>Generates docs/reference/commands.md from the help of each command. Options that commands share are described once.</summary>
internal static partial class CommandReference
{
    private const string Introduction = """
        # Commands

        <!-- Generated from the help. To update: GRANARY_WRITE_DOCS=1 tests/run --only Server --filter-class '*HelpTests' -->

        This page has the help of each command, which `--help` prints. Arguments and options that several commands have are described once,
        under [Shared options](#shared-options).
        [Configuration](flags.md) describes the forms of values and how Granary treats each flag of etcd.

        """;

    private const string ConnectionName = "CONNECTION FLAGS";

    // An option that fewer commands have is easier to read in its place, at the first of them.
    private const int LeastSharingCommands = 3;

    private static readonly string[] Headings = ["Description:", "Usage:"];

    private static readonly string[] ConnectionFlags =
        ["--endpoint,", "--user", "--password", "--password-file", "--token-file", "--cacert", "--cert", "--key"];

    private static readonly string[] Commands =
    [
        "", "serve", "status", "top", "ranges list", "ranges split", "ranges merge", "limit set", "limit list", "limit remove",
        "streams", "streams skip", "store create", "store list", "store set", "store delete", "store undelete", "store move",
        "store drain", "store rebalance", "store recover", "snapshot restore", "snapshot status", "backup restore", "backup recover",
        "backup changes", "backup list", "backup verify", "export", "import", "check", "whoami", "completion",
    ];

    public static async Task<string> Generate(CancellationToken cancellationToken)
    {
        var screens = new OrderedDictionary<string, List<string>>();
        foreach (var command in Commands)
        {
            string[] arguments = [.. command.Split(' ', StringSplitOptions.RemoveEmptyEntries), "--help"];
            var help = (await Tool.Granary(cancellationToken, arguments)).Output.Trim();
            screens[command] = [.. help.Split('\n').Select(static line => line.TrimEnd())];
        }

        // The import has the connection flags twice, with other words for the server.
        screens["import"].RemoveAll(static line => IsConnectionFlag(line.Replace("--to-", "--", StringComparison.Ordinal)));
        screens["import"].Insert(1, $"The {ConnectionName} for credentials apply to the source, and with the prefix --to- to the target.");

        var connection = screens["top"].FindAll(IsConnectionFlag);
        var shared = screens.Values.SelectMany(static screen => screen).Where(static line => Option().IsMatch(line))
            .Where(static line => !IsConnectionFlag(line) && !IsHelp(line))
            .GroupBy(Unaligned).Where(static same => same.Count() >= LeastSharingCommands).Select(static same => same.Key).ToList();

        var described = shared.ToDictionary(static option => option, static _ => "Shared");
        var sections = screens.Select(screen => Section($"granary {screen.Key}".Trim(), Shorten(screen.Key, screen.Value, described)));
        string[] options = [$"{ConnectionName}:", .. Aligned(connection), "", "Other options:", .. Aligned(shared)];
        return Introduction + string.Concat(sections) + Section("Shared options", options);
    }

    private static string Section(string title, IEnumerable<string> lines) => $"\n## {title}\n\n```text\n{string.Join('\n', lines)}\n```\n";

    // Replaces the options that are described elsewhere by a line for each place, and adds the others to those that are described.
    private static List<string> Shorten(string command, List<string> screen, Dictionary<string, string> described)
    {
        if (!screen.Contains("Options:"))
        {
            return screen;
        }

        var all = screen.FindAll(static line => Option().IsMatch(line) && !IsHelp(line));
        var connects = all.Count(IsConnectionFlag) == ConnectionFlags.Length;
        var rest = all.FindAll(line => !(connects && IsConnectionFlag(line)));
        var own = rest.FindAll(line => !described.ContainsKey(Unaligned(line)));
        var elsewhere = rest.Except(own).Select(line => (Place: described[Unaligned(line)], Name: NameOf(line)))
            .Concat(connects ? [(Place: "Shared", Name: ConnectionName)] : [])
            .GroupBy(static option => option.Place, static option => option.Name)
            .Select(static names => $"  {names.Key}: {string.Join(", ", names)}").ToList();
        own.ForEach(line => described[Unaligned(line)] = $"As in {command}");

        var introduction = screen.TakeWhile(static line => line is not ("Arguments:" or "Options:"))
            .Where(static line => line.Length > 0 && !Headings.Contains(line))
            .Select(static line => line.Trim());
        var subcommands = screen.SkipWhile(static line => line != "Commands:");
        return [.. introduction, .. Aligned(own), .. elsewhere, .. subcommands];
    }

    private static List<string> Aligned(List<string> options)
    {
        var parts = options.ConvertAll(static line => Option().Match(line).Groups);
        var width = parts.Select(static part => part["usage"].Length).DefaultIfEmpty().Max();
        return parts.ConvertAll(part => $"  {part["usage"].Value.PadRight(width)}  {part["text"].Value}");
    }

    private static string Unaligned(string line) => Option().Replace(line, "  ${usage}  ${text}");

    private static string NameOf(string option) => option.TrimStart().Split(' ')[0];

    private static bool IsConnectionFlag(string line) => ConnectionFlags.Contains(NameOf(line));

    private static bool IsHelp(string line) => NameOf(line) == "-?,";

    [GeneratedRegex(@"^  (?<usage>[-<].*?) {2,}(?<text>\S.*)$")]
    private static partial Regex Option();
}
