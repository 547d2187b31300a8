using Google.Protobuf;
using Granary.Files;
using Granary.Log.Segments;
using Granary.Platform;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Raft.Log;

/// <summary>A member's Raft files: its identity, its journal and a received snapshot. The directory appears atomically, with the first two in it.</summary>
/// <param name="path">The directory. Files next to it have its name as their prefix.</param>
public sealed class RaftDirectory(string path)
{
    private const int Format = 1;
    private const string IdentityName = "identity";
    private const string JournalName = "journal";

    public string Path => path;

    /// <summary>What an operator should do if the files are damaged.</summary>
    public string Remedy { get; init; } = "remove it from its cluster, and add it again with an empty data directory";

    public bool Exists => Directory.Exists(path);

    /// <summary>Whether a single server of an earlier release accepted a second member, and stopped before it had grown.</summary>
    public bool HasAddedMember => File.Exists(AddedMemberPath);

    /// <summary>Whether the directory is that of a witness.</summary>
    public bool IsOfWitness => Exists && ReadIdentity().IsWitness;

    internal string SnapshotPath => System.IO.Path.Combine(path, "snapshot");

    private string AddedMemberPath => path + ".added";

    /// <summary>Verifies the identity and the journal without changing them, and returns the number of the journal's records.</summary>
    public long Check()
    {
        ReadIdentity();
        var journal = ReadJournal(() => SegmentLogCheck.Run(JournalIn(path), null, static (_, record) => JournalFrame.Decode(record)));
        return journal?.Replayed ?? throw JournalMissing();
    }

    internal MemberRow? ReadAddedMember() => HasAddedMember ? Read(AddedMemberPath, MemberRow.Parser) : null;

    /// <param name="identity">The member's identity.</param>
    /// <param name="journal">Returns the settings of a journal.</param>
    /// <param name="bootstrap">Writes the start of the log; null for a member that receives it from the leader.</param>
    internal async Task Create(Identity identity, Func<string, SegmentLogOptions> journal, Func<RaftLog, Task>? bootstrap)
    {
        var unfinished = path + ".new";
        if (Directory.Exists(unfinished))
        {
            Directory.Delete(unfinished, recursive: true);
        }

        PrivateFiles.CreateDirectory(unfinished);
        identity.Format = Format;
        Write(System.IO.Path.Combine(unfinished, IdentityName), identity);
        using (var log = new RaftLog(replay => SegmentLog.Open(journal(JournalIn(unfinished)), after: null, replay, NullLogger.Instance)))
        {
            await (bootstrap?.Invoke(log) ?? Task.CompletedTask);
        }

        DurableFiles.RenameDirectory(unfinished, path);
    }

    /// <exception cref="UnsupportedFormatException">A newer release wrote the directory.</exception>
    internal Identity ReadIdentity()
    {
        var identity = Read(System.IO.Path.Combine(path, IdentityName), Identity.Parser);
        return identity.Format <= Format ? identity : throw UnsupportedFormatException.Newer(path, $"Raft format {identity.Format}");
    }

    internal void WriteIdentity(Identity identity) => Write(System.IO.Path.Combine(path, IdentityName), identity);

    internal RaftLog OpenLog(Func<string, SegmentLogOptions> journal, ILogger logger)
    {
        File.Delete(AddedMemberPath);
        var directory = JournalIn(path);
        return Directory.Exists(directory) && Directory.EnumerateFiles(directory).Any(static file => System.IO.Path.GetFileName(file) != DirectoryLock.FileName)
            ? ReadJournal(() => new RaftLog(replay => SegmentLog.Open(journal(directory), after: null, replay, logger)))
            : throw JournalMissing();
    }

    // The remedy for other logs, an older copy of the file, would make a voter forget its promises.
    private T ReadJournal<T>(Func<T> read)
    {
        try
        {
            return read();
        }
        catch (LogDamagedException damaged)
        {
            throw new InvalidDataException(
                $"{damaged.File} is damaged at offset {damaged.Offset} ({damaged.Damage}), so this member has lost its votes or entries: " +
                Remedy,
                damaged);
        }
    }

    private static string JournalIn(string directory) => System.IO.Path.Combine(directory, JournalName);

    private static void Write(string file, IMessage message)
    {
        var bytes = message.ToByteArray();
        DurableFiles.Replace(file, [.. BitConverter.GetBytes(Crc32C.Compute(bytes)), .. bytes]);
    }

    private T Read<T>(string file, MessageParser<T> parser)
        where T : IMessage<T> =>
        File.Exists(file) && File.ReadAllBytes(file) is { Length: > sizeof(uint) } bytes && BitConverter.ToUInt32(bytes) == Crc32C.Compute(bytes.AsSpan(sizeof(uint)))
            ? parser.ParseFrom(bytes.AsSpan(sizeof(uint)))
            : throw new InvalidDataException($"{file} is missing or damaged, so this member has lost its identity: {Remedy}");

    private InvalidDataException JournalMissing() =>
        new($"{JournalIn(path)} is missing or empty, so this member has lost its votes: {Remedy}");
}
