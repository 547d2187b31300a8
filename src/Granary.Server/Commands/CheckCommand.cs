using System.CommandLine;
using Granary.Hosting.Data;
using Granary.Log.Segments;
using Granary.Replication.Migrations;
using Granary.Settings;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Rocks;

namespace Granary.Server.Commands;

/// <summary><c>granary check</c>: verifies a data directory that no server uses.</summary>
internal static class CheckCommand
{
    private const int Damaged = 1;
    private const string Restoring = "restore a snapshot into a new directory";
    private const string Rebuilding = "rebuild it";

    // A rough size of an entry, so that the bar for the store's entries has a total.
    private const int TypicalEntryBytes = 128;

    public static Command Create()
    {
        var directory = new Argument<string>("DIR") { Description = "The data directory.", Arity = ArgumentArity.ZeroOrOne };
        var flag = new Option<string>("--data-dir") { Description = "The data directory, as an alternative to DIR.", HelpName = "DIR" };
        var command = new Command(
            "check",
            "Verify a data directory and its named stores offline: the checksums of the log and the store, and the consistency "
                + "of keys, history, events and leases. Changes nothing. The exit code is 1 if it is damaged.")
        {
            directory, flag,
        };
        command.SetAction((parsed, cancellationToken) =>
            CommandErrors.Run(() => Run(PathOf(parsed), cancellationToken), cancellationToken));
        return command;

        string PathOf(ParseResult parsed) => (parsed.GetValue(directory), parsed.GetValue(flag)) switch
        {
            ({ Length: > 0 } path, null) => path,
            (null, { Length: > 0 } path) => path,
            _ => throw UsageErrors.Exception("pass one data directory, either as DIR or as --data-dir DIR"),
        };
    }

    private static async Task<int> Run(string path, CancellationToken cancellationToken)
    {
        var directory = DataDirectory.Existing(path);
        using var held = directory.LockForReading();
        var exitCode = await CommandErrors.Run(() => Check(directory, path, Restoring, cancellationToken), cancellationToken);
        foreach (var replica in NamedReplicasIn(path).TakeWhile(_ => !cancellationToken.IsCancellationRequested))
        {
            Console.WriteLine($"named store with the ID {Path.GetFileName(replica)}:");
            var result = await CommandErrors.Run(
                () => Check(DataDirectory.Existing(replica), replica, Rebuilding, cancellationToken), cancellationToken);
            if (result == Damaged)
            {
                Console.Error.WriteLine(
                    "granary: to rebuild that replica, start the member, and run `granary store move` with it as both --from and --to");
            }

            exitCode = Math.Max(exitCode, result);
        }

        // An interrupt between two stores must not look like a complete check.
        return exitCode == 0 && cancellationToken.IsCancellationRequested ? throw new OperationCanceledException() : exitCode;
    }

    // A directory with an extension is being created or deleted, and an empty one belongs to a replica that has not joined yet.
    private static IEnumerable<string> NamedReplicasIn(string path)
    {
        var root = DataDirectory.NamedStoresIn(path);
        return (Directory.Exists(root) ? Directory.GetDirectories(root) : [])
            .Where(static replica => !Path.HasExtension(replica) && Directory.EnumerateDirectories(replica).Any())
            .Order(StringComparer.Ordinal);
    }

    private static async Task<int> Check(DataDirectory directory, string path, string remedy, CancellationToken cancellationToken)
    {
        if (DataMigration.IsRequired(directory.Migration))
        {
            throw new SettingsException(
                $"{directory.Path} holds data of an earlier release and has not been migrated completely. Nothing was checked or changed. " +
                $"Start `granary serve --data-dir {directory.Path}` once, which migrates and verifies it, or run `granary check` of the release that wrote it");
        }

        if (!Directory.Exists(directory.Store))
        {
            throw new SettingsException($"{path} is not a Granary data directory: it has no store");
        }

        var check = await ConsoleProgress.Run(progress => Task.Run(() => CheckStore(directory, progress, cancellationToken), cancellationToken));
        foreach (var finding in check.Findings)
        {
            Console.Error.WriteLine($"granary: {directory.Store}: {finding}");
        }

        var journalRecords = directory.Raft.Exists ? directory.Raft.Check() : (long?)null;
        var log = directory.SharesLog || journalRecords is not null ? null : SegmentLogCheck.Run(directory.Log, check.State.AppliedIndex, static (_, record) => LogRecord.Decode(record));
        if (check.Found > 0)
        {
            Console.Error.WriteLine(
                $"granary: {directory.Path} is damaged: {check.Found} inconsistencies. Keep a copy of it, then {remedy}.");
            return Damaged;
        }

        Console.WriteLine($"{directory.Path} is consistent at revision {check.State.Revision}");
        Console.WriteLine(
            directory.SharesLog ? "log: in PostgreSQL, not checked"
            : journalRecords is not null ? $"log: a Raft journal with {journalRecords} records"
            : log is null ? "log: none yet"
            : $"log: records {log.FirstIndex} to {log.LastIndex}, {log.Replayed} of them not yet applied to the store");
        Console.WriteLine(
            $"store: record {check.State.AppliedIndex}, {check.Keys} keys, {check.Superseded} superseded versions, {check.Events} events, {check.Leases} leases");
        return 0;
    }

    private static ReplicaCheck CheckStore(DataDirectory directory, IWorkProgress progress, CancellationToken cancellationToken)
    {
        using var store = new RocksStore(new RocksStoreOptions { Directory = directory.Store, ReadOnly = true });
        var size = store.SizeBytes;
        var verified = progress.Begin("checksums of the store", size);
        store.Verify();
        verified(size);
        cancellationToken.ThrowIfCancellationRequested();

        var entries = progress.Begin("contents of the store", size);
        var check = ReplicaCheck.Run(store, count => entries(count * TypicalEntryBytes), cancellationToken);
        entries(size);
        return check;
    }
}
