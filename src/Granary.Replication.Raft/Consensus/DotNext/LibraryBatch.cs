using System.Collections;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>The entries that the library has read from the log, on their way to a <see cref="Peer"/>.</summary>
/// <param name="slice">The entries, or the snapshot that replaces them.</param>
/// <param name="isPartial">Whether they end before the last entry that the library asked for.</param>
internal sealed class LibraryBatch(LogSlice slice, bool isPartial) : IReadOnlyList<LibraryEntry>
{
    public IReadOnlyList<RaftEntry> Entries => slice.Entries;

    public bool IsPartial => isPartial;

    /// <summary>The last entry that the library asked for.</summary>
    public RaftIndex RequestedEnd { get; init; }

    public int Count => slice.Snapshot is null ? slice.Entries.Count : 1;

    public LibraryEntry this[int index] => slice.Snapshot is { } snapshot ? LibraryEntry.Of(snapshot) : new LibraryEntry(slice.Entries[index]);

    public IEnumerator<LibraryEntry> GetEnumerator() => Enumerable.Range(0, Count).Select(index => this[index]).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
