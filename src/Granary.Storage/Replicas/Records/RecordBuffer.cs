using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Records;

/// <summary>
/// Keeps the most recently applied log records, with their times, until a backup has them. The applying thread appends and never waits: at the size limit, the
/// oldest records are dropped. Thread-safe.
/// </summary>
/// <remarks>The records are stored as <see cref="TimedRecord"/>s in reused chunks, so that the garbage collector has nothing to trace or to free.</remarks>
public sealed class RecordBuffer
{
    private const int ChunkBytes = 256 << 10;
    private const int MaxSpareChunks = 24;
    private const int MaxTerms = 1024;

    private readonly Lock _gate = new();
    private readonly long _maxBytes;
    private readonly TimeProvider _time;
    private readonly ByteWriter _encoded = new();
    private readonly ByteWriter _entry = new();
    private readonly List<Chunk> _chunks = [];
    private readonly Stack<byte[]> _spare = new();

    // The last position of each term, oldest first. The current term is in _last.
    private readonly List<LogPosition> _endedTerms = [];
    private LogPosition _last;
    private long _revision;
    private long _bytes;

    // The time of the oldest record that is not confirmed, in Unix milliseconds.
    private long? _unconfirmedSince;

    /// <param name="start">The replica's state before the first record.</param>
    /// <param name="maxBytes">The size limit. The newest record is kept whatever its size.</param>
    /// <param name="time">The source of the records' times.</param>
    public RecordBuffer(ReplicaState start, long maxBytes, TimeProvider time)
    {
        (_maxBytes, _time) = (maxBytes, time);
        (_last, _revision) = (new LogPosition(start.LeaderId, start.AppliedIndex), start.Revision);
    }

    /// <summary>Called on the applying thread with the buffer's size whenever that has grown by a chunk. It must not block.</summary>
    public Action<long>? OnGrown { get; set; }

    /// <summary>The index of the newest record.</summary>
    public long LastIndex
    {
        get
        {
            lock (_gate)
            {
                return _last.Index;
            }
        }
    }

    /// <summary>The index after which all records are still in the buffer.</summary>
    public long DroppedIndex
    {
        get
        {
            lock (_gate)
            {
                return Dropped;
            }
        }
    }

    /// <summary>The last position of each term that the replica has had since it was opened, newest first.</summary>
    public IReadOnlyList<LogPosition> Terms
    {
        get
        {
            lock (_gate)
            {
                return [_last, .. Enumerable.Reverse(_endedTerms)];
            }
        }
    }

    /// <summary>The age of the oldest record that is not confirmed, even if it has been dropped.</summary>
    /// <remarks>It is zero only if all records are confirmed, however young the record is, and even if the clock was set back.</remarks>
    public TimeSpan Lag
    {
        get
        {
            lock (_gate)
            {
                return TimeSpan.FromMilliseconds(_unconfirmedSince is { } since ? Math.Max(1, Now - since) : 0);
            }
        }
    }

    private long Dropped => _chunks is [var oldest, ..] ? oldest.FirstIndex - 1 : _last.Index;

    private long Now => _time.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Appends the records after an index to <paramref name="target"/>, up to the end of their term or until it has about <paramref name="maxBytes"/>.</summary>
    /// <returns>What was read; null if there is no such record yet, or if it has been dropped.</returns>
    public RecordRun? Read(long afterIndex, ByteWriter target, int maxBytes)
    {
        RecordRun? run = null;
        while (target.Written.Length < maxBytes)
        {
            // One chunk at a time, so that the applying thread waits only for a short copy.
            lock (_gate)
            {
                if (Find(afterIndex + 1) is not { } chunk || (run is not null && run.LeaderId != chunk.LeaderId))
                {
                    break;
                }

                target.Bytes(chunk.From(afterIndex + 1, out var revisionBefore));
                run ??= new RecordRun(chunk.LeaderId, afterIndex + 1, 0, revisionBefore, 0, default);
                run = run with { LastIndex = chunk.LastIndex, Revision = chunk.Revision, Time = DateTimeOffset.FromUnixTimeMilliseconds(chunk.Time) };
                afterIndex = chunk.LastIndex;
            }
        }

        return run;
    }

    /// <summary>Records that the backup can restore everything up to an index.</summary>
    /// <param name="index">The index.</param>
    /// <param name="time">The time of that record, which stands in for the time of the next if that has been dropped.</param>
    public void Confirm(long index, DateTimeOffset time)
    {
        lock (_gate)
        {
            if (index >= _last.Index || _unconfirmedSince is not { } since)
            {
                _unconfirmedSince = null;
                return;
            }

            var next = new ByteReader(Find(index + 1) is { } chunk ? chunk.From(index + 1, out _) : []);
            _unconfirmedSince = Math.Max(since, next.IsAtEnd ? time.ToUnixTimeMilliseconds() : TimedRecord.Read(ref next).UnixMilliseconds);
        }
    }

    /// <summary>Lets the lag grow from now on, if it is zero, until the next <see cref="Confirm"/>.</summary>
    public void Unconfirm()
    {
        lock (_gate)
        {
            _unconfirmedSince ??= Now;
        }
    }

    /// <summary>Frees the memory of records up to an index.</summary>
    public void Release(long index)
    {
        lock (_gate)
        {
            while (_chunks is [var oldest, _, ..] && oldest.LastIndex <= index)
            {
                DropOldest();
            }
        }
    }

    /// <summary>Continues after a state whose records were not applied here. The ends of earlier terms are unknown too.</summary>
    internal void Reset(ReplicaState start)
    {
        lock (_gate)
        {
            _chunks.Clear();
            _endedTerms.Clear();
            (_last, _revision, _bytes) = (new LogPosition(start.LeaderId, start.AppliedIndex), start.Revision, 0);
        }
    }

    internal void Append(long index, LogRecord record, ReplicaState after)
    {
        var now = Now;
        _encoded.Clear();
        record.Encode(_encoded);
        _entry.Clear();
        new TimedRecord(now, after.Revision, _encoded.Written).Write(_entry);
        var grownTo = 0L;
        lock (_gate)
        {
            if (after.LeaderId != _last.LeaderId)
            {
                _endedTerms.Add(_last);
                _endedTerms.RemoveRange(0, Math.Max(0, _endedTerms.Count - MaxTerms));
            }

            if (_chunks is not [.., var chunk] || chunk.LeaderId != after.LeaderId || chunk.Bytes.Length - chunk.Length < _entry.Written.Length)
            {
                chunk = AddChunk(after.LeaderId, index, _entry.Written.Length);
                grownTo = _bytes;
            }

            _entry.Written.CopyTo(chunk.Bytes.AsSpan(chunk.Length));
            (chunk.Length, chunk.LastIndex, chunk.Revision, chunk.Time) = (chunk.Length + _entry.Written.Length, index, after.Revision, now);
            (_last, _revision) = (new LogPosition(after.LeaderId, index), after.Revision);
            _unconfirmedSince ??= now;
        }

        if (grownTo > 0)
        {
            OnGrown?.Invoke(grownTo);
        }
    }

    private Chunk AddChunk(ulong leaderId, long firstIndex, int minBytes)
    {
        var size = Math.Max(minBytes, ChunkBytes);
        while (_chunks.Count > 0 && _bytes + size > _maxBytes)
        {
            DropOldest();
        }

        var chunk = new Chunk(size == ChunkBytes && _spare.TryPop(out var spare) ? spare : GC.AllocateUninitializedArray<byte>(size), leaderId, firstIndex, _revision);
        _chunks.Add(chunk);
        _bytes += size;
        return chunk;
    }

    private void DropOldest()
    {
        var bytes = _chunks[0].Bytes;
        _chunks.RemoveAt(0);
        _bytes -= bytes.Length;
        if (bytes.Length == ChunkBytes && _spare.Count < MaxSpareChunks)
        {
            _spare.Push(bytes);
        }
    }

    private Chunk? Find(long index) => index <= Dropped ? null : _chunks.Find(chunk => chunk.LastIndex >= index);

    /// <summary>Consecutive records of one term.</summary>
    private sealed class Chunk(byte[] bytes, ulong leaderId, long firstIndex, long revisionBefore)
    {
        public byte[] Bytes => bytes;

        public ulong LeaderId => leaderId;

        public long FirstIndex => firstIndex;

        public int Length { get; set; }

        public long LastIndex { get; set; }

        public long Revision { get; set; }

        public long Time { get; set; }

        /// <summary>The records from an index on, and the revision before them.</summary>
        public ReadOnlySpan<byte> From(long index, out long revision)
        {
            var reader = new ByteReader(bytes.AsSpan(0, Length));
            revision = revisionBefore;
            for (var skipped = firstIndex; skipped < index; skipped++)
            {
                revision = TimedRecord.Read(ref reader).Revision;
            }

            return reader.Rest;
        }
    }
}
