using DotNext.IO;
using DotNext.Net.Cluster.Consensus.Raft;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>An entry, or the base of a log, as the library sees it.</summary>
internal sealed class LibraryEntry(RaftEntry entry, SnapshotMetadata? snapshot = null) : IRaftLogEntry
{
    public RaftEntry Entry => entry;

    public SnapshotMetadata? Snapshot => snapshot;

    /// <summary>The index of a proposal once the log has accepted it; otherwise 0.</summary>
    public RaftIndex Index { get; set; }

    public long Term => entry.Term.Value;

    public bool IsSnapshot => snapshot is not null;

    public bool IsConfiguration => entry.Kind == EntryKind.Voters;

    public bool IsReusable => true;

    public long? Length => entry.Payload.Length;

    public static LibraryEntry Of(SnapshotMetadata snapshot) => new(new RaftEntry(snapshot.Term, EntryKind.Data, default), snapshot);

    /// <summary>Converts any entry, including those that the library creates itself.</summary>
    public static async ValueTask<RaftEntry> Convert<T>(T entry, CancellationToken cancellationToken)
        where T : IRaftLogEntry =>
        (entry as LibraryEntry)?.Entry
            ?? new RaftEntry(
                new TermNumber(entry.Term),
                entry.IsConfiguration ? EntryKind.Voters : EntryKind.Data,
                await entry.ToByteArrayAsync(token: cancellationToken));

    ValueTask IDataTransferObject.WriteToAsync<TWriter>(TWriter writer, CancellationToken token) => writer.WriteAsync(entry.Payload, null, token);
}
