using Granary.Files;
using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Log;

/// <summary>Keeps the entries that have been trimmed from memory in temporary files, for the members that still lack them.</summary>
/// <remarks>
/// The entries are consecutive and committed, so they are valid in every term. They only save a snapshot: a restart or a failure of the
/// disk discards them, and nothing needs to be recovered. One thread at a time adds and discards, and any thread reads.
/// </remarks>
/// <param name="createFile">Creates a file that is deleted when it is closed.</param>
/// <param name="blockBytes">The entries are written and indexed in blocks of about this size.</param>
internal sealed class RetainedEntries(Func<FileStream> createFile, int blockBytes = 256 << 10) : IDisposable
{
    // Space is released a file at a time. The files grow with the total, so there are few.
    private const int MinBlocksPerFile = 64;
    private const int FilesPerTotal = 16;

    // Dirty pages that the kernel wrote all at once would delay the journal's flushes.
    private const long BytesPerFlush = 8 << 20;

    private static readonly TimeSpan HoldTime = TimeSpan.FromSeconds(60);

    private readonly Lock _gate = new();
    private readonly List<EntryBlock> _blocks = [];
    private readonly LastSeen _held = new();
    private long _heldThrough;

    // The newest entries, which are not written yet, and the index and the term of the entry before them.
    private List<RaftEntry> _pending = [];
    private (RaftIndex Index, TermNumber Term) _beforePending;
    private long _pendingBytes;

    /// <summary>The size of the files.</summary>
    public long SizeBytes { get; private set; }

    public bool IsEmpty => SizeBytes == 0 && _pendingBytes == 0;

    /// <summary>Reports that a member which responds is catching up to an index, so that more than usual is kept for it.</summary>
    public void Hold(RaftIndex through)
    {
        Interlocked.Exchange(ref _heldThrough, through.Value);
        _held.Mark();
    }

    /// <param name="replicated">The index up to which all members have the log.</param>
    public bool IsHeld(RaftIndex replicated) => _held.IsWithin(HoldTime) && replicated.Value < Interlocked.Read(ref _heldThrough);

    /// <summary>Whether the entry after an index is retained.</summary>
    public bool ContinuesAfter(RaftIndex index)
    {
        lock (_gate)
        {
            var first = _blocks.Count > 0 ? _blocks[0].PreviousIndex : _beforePending.Index;
            return index >= first && index < _beforePending.Index + _pending.Count;
        }
    }

    /// <summary>Adds the entry after another. If that is not the last one, the earlier ones are discarded.</summary>
    /// <exception cref="IOException">A file cannot be written. All entries have been discarded.</exception>
    public void Add(RaftIndex previousIndex, TermNumber previousTerm, RaftEntry entry)
    {
        if (IsEmpty || previousIndex != _beforePending.Index + _pending.Count)
        {
            Restart((previousIndex, previousTerm));
        }

        lock (_gate)
        {
            _pending.Add(entry);
            _pendingBytes += entry.SizeBytes;
        }

        if (_pendingBytes >= blockBytes)
        {
            WritePending();
        }
    }

    /// <summary>Discards the files that no member needs, and the oldest ones above a size.</summary>
    public void Discard(RaftIndex replicated, long maxBytes)
    {
        if (maxBytes <= 0 || replicated >= _beforePending.Index + _pending.Count)
        {
            Restart(default);
        }

        while (_blocks is [var oldest, ..])
        {
            var count = _blocks.FindLastIndex(block => block.File == oldest.File) + 1;
            var last = _blocks[count - 1];
            if (SizeBytes <= maxBytes && last.LastIndex > replicated)
            {
                return;
            }

            lock (_gate)
            {
                _blocks.RemoveRange(0, count);
            }

            SizeBytes -= last.End;
            last.File.Dispose();
        }
    }

    /// <summary>Reads the entries after an index, at least one and otherwise no more than a size. It blocks on the disk.</summary>
    /// <returns>The term at that index and the entries; null if the next entry is not retained, or cannot be read.</returns>
    public (TermNumber PreviousTerm, List<RaftEntry> Entries)? Read(RaftIndex previous, long maxBytes)
    {
        if (ReadBlock(previous) is not var (previousTerm, entries))
        {
            return null;
        }

        var bytes = entries.Sum(static entry => (long)entry.Payload.Length);
        while (bytes < maxBytes && ReadBlock(previous + entries.Count) is var (_, next))
        {
            entries.AddRange(next);
            bytes += next.Sum(static entry => (long)entry.Payload.Length);
        }

        while (bytes > maxBytes && entries.Count > 1)
        {
            bytes -= entries[^1].Payload.Length;
            entries.RemoveAt(entries.Count - 1);
        }

        return (previousTerm, entries);
    }

    public void Dispose() => Restart(default);

    // Returns the rest of one block.
    private (TermNumber PreviousTerm, List<RaftEntry> Entries)? ReadBlock(RaftIndex previous)
    {
        EntryBlock block;
        lock (_gate)
        {
            if (!ContinuesAfter(previous))
            {
                return null;
            }

            if (previous >= _beforePending.Index)
            {
                return RestOf(_pending, _beforePending.Index, _beforePending.Term);
            }

            block = _blocks.Find(one => one.LastIndex > previous)!;
        }

        return block.TryRead() is { } entries ? RestOf(entries, block.PreviousIndex, block.PreviousTerm) : null;

        (TermNumber, List<RaftEntry>) RestOf(List<RaftEntry> all, RaftIndex beforeAll, TermNumber termBeforeAll)
        {
            var skipped = (int)(previous - beforeAll);
            return (skipped == 0 ? termBeforeAll : all[skipped - 1].Term, all[skipped..]);
        }
    }

    private void WritePending()
    {
        var fileBytes = Math.Max((long)MinBlocksPerFile * blockBytes, SizeBytes / FilesPerTotal);
        var last = _blocks is [.., var newest] && newest.End < fileBytes ? newest : null;
        var offset = last?.End ?? 0;
        FileStream? file = null;
        EntryBlock block;
        try
        {
            file = last?.File ?? createFile();
            block = EntryBlock.Write(file, offset, _beforePending.Index, _beforePending.Term, _pending);
            if (block.End / BytesPerFlush != offset / BytesPerFlush)
            {
                DurableFiles.Flush(block.Handle, file.Name, dataOnly: true);
            }
        }
        catch
        {
            file?.Dispose();
            Restart(default);
            throw;
        }

        SizeBytes += block.End - offset;
        lock (_gate)
        {
            _blocks.Add(block);
            _beforePending = (block.LastIndex, _pending[^1].Term);
            _pending = [];
            _pendingBytes = 0;
        }
    }

    private void Restart((RaftIndex Index, TermNumber Term) after)
    {
        var files = _blocks.Select(static block => block.File).Distinct().ToList();
        lock (_gate)
        {
            _blocks.Clear();
            _pending = [];
            _pendingBytes = 0;
            _beforePending = after;
            SizeBytes = 0;
        }

        files.ForEach(static file => file.Dispose());
    }
}
