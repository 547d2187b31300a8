using System.CommandLine;
using Google.Protobuf;
using Granary.Backup.Restoring;
using Granary.Client;
using Granary.Mvcc.Keys;
using Granary.Server.Backups;
using Granary.Server.Commands;
using Granary.Settings;
using Grpc.Core;
using KeyRange = Granary.Mvcc.Keys.KeyRange;

namespace Granary.Server.Export;

/// <summary><c>granary export</c>: writes an application's grain states as JSON Lines, from a running store or from a backup.</summary>
internal sealed class ExportCommand
{
    private readonly Option<string> _output = new("--output", "-o")
    {
        Description = "The new file, or - for standard output.",
        HelpName = "FILE",
        Required = true,
    };

    private readonly Option<string> _type = Text("--type", "TYPE", "Only this grain type, such as order for the class OrderGrain.");
    private readonly Option<string> _keyPrefix = Text("--key-prefix", "PREFIX", "Only the grains whose keys start with this.");
    private readonly Option<string> _prefix = Text("--prefix", "PREFIX", "Only the store's keys with this prefix, such as orleans/shop/.");
    private readonly Option<string> _backup = Text("--backup", "URL", "Read this backup instead of a running store.");
    private readonly Option<string> _work = Text("--work-dir", "DIR", "Where a backup is restored temporarily. [default: TMPDIR, or /tmp]");
    private readonly PointArguments _to = new("to", "to export");
    private readonly PointArguments _from = new("from", "with which to compare, so that only the states that differ are written");
    private readonly BackupArguments _backups = new();
    private readonly ServerArguments _servers = new();

    public static Command Create()
    {
        var export = new ExportCommand();
        var command = new Command("export", "Write grain states as JSON Lines, from a running store or from a backup.")
        {
            export._output, export._type, export._keyPrefix, export._prefix, export._backup, export._work,
        };
        export._to.AddTo(command);
        export._from.AddTo(command);
        export._backups.AddOptionsTo(command);
        export._servers.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(() => export.Run(parsed, cancellationToken), cancellationToken));
        return command;
    }

    private static Option<string> Text(string name, string value, string description) =>
        new(name) { Description = description, HelpName = value };

    private async Task<int> Run(ParseResult parsed, CancellationToken cancellationToken)
    {
        var to = _to.Read(parsed);
        var from = _from.Read(parsed) is var point && point != new RestoreTarget() ? point : null;
        if (from?.Revision > to.Revision || from?.Time > to.Time)
        {
            throw UsageErrors.Exception("the point of --from-revision or --from-time must be the earlier one");
        }

        var prefix = parsed.GetValue(_prefix) is { } text ? KeyText.Unescape(text) : ByteString.Empty;
        if (!prefix.Span.StartsWith(OrleansKeys.Root.Span) && !OrleansKeys.Root.Span.StartsWith(prefix.Span))
        {
            throw UsageErrors.Exception("the keys of states start with orleans/; to select grains by their own keys, pass --key-prefix");
        }

        prefix = prefix.Length < OrleansKeys.Root.Length ? OrleansKeys.Root : prefix;
        var selection = new StateSelection(prefix, parsed.GetValue(_type), parsed.GetValue(_keyPrefix) ?? "");
        if (parsed.GetValue(_backup) is null && (to.Time ?? from?.Time) is not null)
        {
            throw UsageErrors.Exception("only a backup knows the times of changes: pass --backup URL, or a revision");
        }

        using var file = new ExportFile(parsed.GetRequiredValue(_output));
        var job = new Job(selection, file, cancellationToken);
        return parsed.GetValue(_backup) is { } url
            ? await FromBackup(parsed, url, to, from, job)
            : await _servers.Run(parsed, server => FromServer(server, to, from, job));
    }

    private static async Task<int> FromServer(RemoteServer server, RestoreTarget to, RestoreTarget? from, Job job)
    {
        try
        {
            var current = await new ServerKeys(server, revision: 0).Probe(KeyRange.OfPrefix(job.Selection.Prefix), false, job.Token);
            job.RequireFirstAttempt();
            var earlier = from?.Revision is { } revision ? new ServerKeys(server, revision) : null;
            return await job.Run(new ServerKeys(server, to.Revision ?? current.Header.Revision), earlier);
        }
        catch (CompactedException)
        {
            throw new InvalidDataException("the store has compacted that revision: export from its backup, with --backup URL");
        }
        catch (GranaryException denied) when (denied.StatusCode == StatusCode.PermissionDenied)
        {
            throw new UnauthorizedAccessException(
                $"the user may not read all keys under {job.Selection.Prefix.ToStringUtf8()}, or the chunks of a large state there: " +
                "pass a --prefix that it may read, or ask for that permission");
        }
    }

    private async Task<int> FromBackup(ParseResult parsed, string url, RestoreTarget to, RestoreTarget? from, Job job)
    {
        using var reader = _backups.Open(parsed, url);
        var history = _backups.Select(parsed, reader, running: null, job.Token);
        var work = parsed.GetValue(_work) ?? Path.GetTempPath();
        using var later = new RestoredCopy(work);
        using var earlier = from is null ? null : new RestoredCopy(work);
        await (earlier?.Fill(new BackupRestore(reader, history, from!), job.Token) ?? Task.CompletedTask);
        await later.Fill(new BackupRestore(reader, history, to), job.Token);
        using var laterView = later.Replica.View();
        using var earlierView = earlier?.Replica.View();
        return await job.Run(new RestoredKeys(laterView), earlierView is null ? null : new RestoredKeys(earlierView));
    }

    private sealed record Job(StateSelection Selection, ExportFile File, CancellationToken Token)
    {
        private bool _hasBegun;

        // Another member would start again, and repeat the lines so far.
        public void RequireFirstAttempt()
        {
            if (Interlocked.Exchange(ref _hasBegun, true))
            {
                throw new IOException("the member has failed during the export; run the command again");
            }
        }

        public async Task<int> Run(IKeySource later, IKeySource? earlier)
        {
            var states = new StateReader(later, Selection);
            using var export = new StateExport(states, earlier is null ? null : new StateReader(earlier, Selection), File.Stream);
            var lines = await ConsoleProgress.Run(progress => export.Run(progress, Token));
            if (Selection.GrainType is { } type && !Selection.SeenTypes.Contains(type))
            {
                var known = Selection.SeenTypes.Count == 0 ? "there are none" : $"the types are {string.Join(", ", Selection.SeenTypes)}";
                throw new SettingsException($"no state has the grain type \"{type}\": {known}");
            }

            File.Complete();
            var point = earlier is null ? "at revision" : $"that differ between revisions {earlier.Revision} and";
            Console.Error.WriteLine($"granary: exported {lines} states {point} {later.Revision}");
            Report(export.Opaque > 0, $"{export.Opaque} values are written as Base64, because they are not the default serializer's JSON");
            Report(export.Cyclic > 0, $"{export.Cyclic} values have null in place of an object that contains itself");
            Report(
                states.Model.Unknown.Count > 0,
                $"enums stay numbers and keys stay as in grain IDs for {string.Join(", ", states.Model.Unknown)}: no silo has recorded " +
                "that class, or the user may not read orleans/SERVICE_ID/model/");
            return 0;
        }

        private static void Report(bool isDue, string line)
        {
            if (isDue)
            {
                Console.Error.WriteLine($"granary: {line}");
            }
        }
    }
}
