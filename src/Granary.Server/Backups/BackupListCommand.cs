using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Granary.Backup.Histories;
using Granary.Backup.Restoring;
using Granary.Backup.Targets;
using Granary.Server.Commands;

namespace Granary.Server.Backups;

/// <summary><c>granary backup list</c> and <c>verify</c>: what can be restored, from the listing alone or after reading everything.</summary>
internal static class BackupListCommand
{
    public static Command List() =>
        Create(new Command("list", "Show the revisions and times that can be restored, and their encryption keys."), verifies: false);

    public static Command Verify() => Create(
        new Command("verify", "Read every object and check it. The exit code is 1 if one is missing or damaged, or if nothing can be restored."), verifies: true);

    private static Command Create(Command command, bool verifies)
    {
        var json = new Option<bool>("--json") { Description = "Print the result as one line of JSON." };
        command.Options.Add(json);
        var backup = new BackupArguments();
        backup.AddTo(command, readsContent: verifies);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(async () =>
        {
            using var reader = backup.Open(parsed);
            var (all, manifestProblems) = reader.List(cancellationToken);
            var histories = backup.Filter(parsed, all);
            var checks = !verifies ? [.. histories.Select(HistoryCheck.OfListing)] : await ConsoleProgress.Run(progress => Task.Run(
                () =>
                {
                    var read = progress.Begin("verifying", histories.Sum(BytesOf));
                    return histories.Select(history => HistoryCheck.OfContent(history, reader, read, cancellationToken)).ToList();
                },
                cancellationToken));
            List<BackupProblem> problems = [.. checks.SelectMany(static check => check.Problems).Concat(manifestProblems).Distinct()];
            var isIntact = problems.Count == 0 && checks.Exists(static check => check.Windows.Count > 0);
            var encryption = new EncryptionReport(
                verifies ? reader.KeysRead : history => reader.SampleKeys(history, cancellationToken),
                reader.Keys.Zip(backup.KeyFiles(parsed)));
            if (parsed.GetValue(json))
            {
                var result = ToJson(checks, problems, encryption, isIntact);
                if (verifies)
                {
                    result["unencrypted"] = ArrayOf(reader.AcceptedUnencrypted(), static one => one.Name);
                }

                Console.WriteLine(result.ToJsonString());
            }
            else
            {
                Print(checks, problems, encryption, verifies);
                PrintNamedStores(BackupUrl.Parse(backup.Url(parsed)), cancellationToken);
            }

            Reports.Warn(reader.Warnings());
            return isIntact || !verifies ? 0 : 1;
        }, cancellationToken));
        return command;
    }

    private static void PrintNamedStores(BackupUrl url, CancellationToken cancellationToken)
    {
        using var target = url.Open();
        var names = target.List("stores/", after: "", cancellationToken).Select(static one => one.Name.Split('/'))
            .Where(static path => path.Length > 2).Select(static path => Reports.Name(path[1])).Distinct().Order(StringComparer.Ordinal);
        if (string.Join(", ", names) is { Length: > 0 } list)
        {
            Console.WriteLine($"Not included are the backups of named stores, each at {url.OfStore("NAME")}: {list}.");
        }
    }

    private static long BytesOf(History history) => history.Objects.Sum(static one => one.Bytes);

    private static void Print(List<HistoryCheck> checks, List<BackupProblem> problems, EncryptionReport encryption, bool hasVerified)
    {
        Reports.Print(Reports.Table(3, ["history", "from", "to", "first revision", "last revision"], checks.SelectMany(static check => check.Windows.Select(window => (string[])
        [
            check.History.Id, RestorePoint.Format(window.First.Time), RestorePoint.Format(window.Last.Time),
            window.First.Revision.ToString(CultureInfo.InvariantCulture), window.Last.Revision.ToString(CultureInfo.InvariantCulture),
        ]))));
        foreach (var (history, windows, _) in checks)
        {
            var bases = history.Objects.Count(static one => one.IsBase);
            Console.WriteLine($"History {history.Id}: base snapshots: {bases}, change files: {history.Objects.Count - bases}, size: {ByteSize.Text(BytesOf(history))}.");
            foreach (var line in encryption.Lines(history))
            {
                Console.WriteLine($"  {line}");
            }

            foreach (var (before, after) in windows.Zip(windows.Skip(1)))
            {
                Console.WriteLine($"  Gap: nothing between {before.Last} and {after.First} can be restored.");
            }

            Console.WriteLine(windows is [.., var newest] ? $"  The newest restorable point is {newest.Last}." : "  Nothing can be restored, because there is no usable base snapshot.");
        }

        problems.ForEach(static problem => Console.WriteLine($"Problem: {problem}."));
        if (hasVerified && problems.Count == 0)
        {
            Console.WriteLine("Every object is intact.");
        }
    }

    private static JsonObject ToJson(List<HistoryCheck> checks, List<BackupProblem> problems, EncryptionReport keys, bool isIntact) => new()
    {
        ["ok"] = isIntact,
        ["histories"] = ArrayOf(checks, check => new JsonObject
        {
            ["id"] = check.History.Id,
            ["bases"] = check.History.Objects.Count(static one => one.IsBase),
            ["changeFiles"] = check.History.Objects.Count(static one => !one.IsBase),
            ["bytes"] = BytesOf(check.History),
            ["windows"] = ArrayOf(check.Windows, static window => new JsonObject { ["from"] = ToJson(window.First), ["to"] = ToJson(window.Last) }),
            ["encryption"] = keys.ToJson(check.History),
            ["newest"] = check.Windows is [.., var newest] ? ToJson(newest.Last) : null,
        }),
        ["problems"] = ArrayOf(problems, static problem => new JsonObject { ["object"] = problem.Name, ["problem"] = problem.Problem }),
    };

    private static JsonObject ToJson(RestorePoint point) => new() { ["revision"] = point.Revision, ["time"] = RestorePoint.Format(point.Time) };

    private static JsonArray ArrayOf<T>(IEnumerable<T> items, Func<T, JsonNode> convert) => new([.. items.Select(convert)]);
}
