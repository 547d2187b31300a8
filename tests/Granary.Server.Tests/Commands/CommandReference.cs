using System.Text.RegularExpressions;
using Granary.TestSupport;

namespace Granary.Server.Tests.Commands;

/// <summary>Generates docs/reference/commands.md from the help of each command. Options that commands share are described once.</summary>
internal static partial class CommandReference
{
    private const string Introduction = """
        # Commands

        <!-- Generated from the help. To update: GRANARY_WRITE_DOCS=1 tests/run --only Server --filter-class '*HelpTests' -->

        This page has the help of each command, which `--help` prints. Options that several commands have are described once, under
        [Shared options](#shared-options). [Configuration](flags.md) describes the forms of values and how Granary treats each flag of etcd.

        """;

    private const string ConnectionName = "CONNECTION FLAGS";

    // An option that fewer commands have is easier to read in its place.
    private const int LeastSharingCommands = 3;

    private static readonly string[] ConnectionFlags =
        ["--endpoint,", "--user", "--password", "--password-file", "--token-file", "--cacert", "--cert", "--key"];

    private static readonly string[] Commands =
    [
        "", "serve", "status", "top", "ranges list", "ranges split", "ranges merge", "limit set", "limit list", "limit remove",
        "streams", "streams skip", "store create", "store list", "store set", "store delete", "store undelete", "store move",
        "store drain", "store rebalance", "store recover", "snapshot restore", "snapshot status", "backup restore", "backup recover",
        "backup changes", "backup list", "backup verify", "import", "check", "whoami", "completion",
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

        var connection = screens["top"].FindAll(IsConnectionFlag);
        var shared = screens.Values.SelectMany(static screen => screen).Where(static line => Option().IsMatch(line))
            .Where(static line => !IsConnectionFlag(line) && !IsHelp(line))
            .GroupBy(Unaligned).Where(static same => same.Count() >= LeastSharingCommands).Select(static same => same.Key).ToList();

        var sections = screens.Select(screen => Section($"granary {screen.Key}".Trim(), Shorten(screen.Value, shared)));
        string[] options = [$"{ConnectionName}:", .. Aligned(connection), "", "Other options:", .. Aligned(shared)];
        return Introduction + string.Concat(sections) + Section("Shared options", options);
    }

    private static string Section(string title, IEnumerable<string> lines) => $"\n## {title}\n\n```text\n{string.Join('\n', lines)}\n```\n";

    // Replaces the shared options of a screen by one line that names them.
    private static List<string> Shorten(List<string> screen, List<string> shared)
    {
        var options = screen.IndexOf("Options:");
        if (options < 0)
        {
            return screen;
        }

        var all = screen.Skip(options + 1).TakeWhile(static line => line.Length > 0).ToList();
        var connects = all.Count(IsConnectionFlag) == ConnectionFlags.Length;
        var rest = all.FindAll(line => !IsHelp(line) && !(connects && IsConnectionFlag(line)));
        var names = rest.Where(line => shared.Contains(Unaligned(line))).Select(NameOf).Concat(connects ? [ConnectionName] : []).ToList();
        var lines = Aligned(rest.FindAll(line => !shared.Contains(Unaligned(line))));
        if (names.Count > 0)
        {
            lines.Add($"  Shared: {string.Join(", ", names)}");
        }

        var after = screen.Skip(options + 1 + all.Count);
        return lines.Count > 0 ? [.. screen.Take(options + 1), .. lines, .. after] : [.. screen.Take(options - 1), .. after];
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

    [GeneratedRegex(@"^  (?<usage>-.*?) {2,}(?<text>[A-Z0-9].*)$")]
    private static partial Regex Option();
}
