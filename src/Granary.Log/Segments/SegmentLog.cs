using System.Buffers;

namespace Granary.Log.Segments;

/// <summary>
/// A log of records in segment files. A single writer stages records and makes them all durable with one flush. <see cref="Recycle"/> and
/// the properties are thread-safe; all other members must be used by one thread at a time.
/// </summary>
public sealed partial class SegmentLog : IRecordLog
{
    // The next segment is prepared once 1/UsedBeforeNext of the current one is used.
    private const int UsedBeforeNext = 64;

    private readonly SegmentLogOptions _options;
    private readonly ILogFiles _files;
    private readonly DirectoryLock _directoryLock;
    private readonly SpareSegments _spares;
    private readonly GroupBuffer _buffer = new();
    private readonly uint _seed;

    // Guards the list of segments; the last is the current one.
    private readonly Lock _segmentsLock = new();
    private readonly List<SegmentFile> _segments = [];

    // Held during the file operations of Recycle, so that segments are removed oldest first.
    private readonly Lock _recycling = new();

    private ILogFile? _current;
    private long _tailOffset;
    private long _lastIndex;
    private long _appendedBytes;

    // Whether the log ends with the clean shutdown marker.
    private bool _endedOrderly;

    // The first write or flush that failed. The failure is permanent, because the state that it left on disk is unknown.
    private Exception? _failure;
    private bool _disposed;

    private SegmentLog(SegmentLogOptions options, ILogFiles files, DirectoryLock directoryLock, SpareSegments spares, Guid id)
    {
        _options = options;
        _files = files;
        _directoryLock = directoryLock;
        _spares = spares;
        _seed = GroupHeader.Seed(id);
        Id = id;
    }

    /// <summary>The log's ID, generated when it was created.</summary>
    public Guid Id { get; }

    /// <summary>The last durable record; 0 when there is none.</summary>
    public long LastIndex => Volatile.Read(ref _lastIndex);

    /// <summary>The first record that the log still has, or will have when it is empty.</summary>
    public long FirstIndex
    {
        get
        {
            lock (_segmentsLock)
            {
                return _segments[0].FirstIndex;
            }
        }
    }

    /// <summary>
    /// The bytes of log that a replay would read: those appended, plus those that the log held after <c>after</c> when it was opened. The
    /// value only grows. A caller that flushes the replica every few MiB compares it with its value at the start of the last flush.
    /// </summary>
    public long AppendedBytes => Volatile.Read(ref _appendedBytes);

    /// <summary>The size of the segments on disk, excluding the spares.</summary>
    public long SizeBytes
    {
        get
        {
            lock (_segmentsLock)
            {
                return _segments.Sum(segment => segment.Bytes);
            }
        }
    }

    /// <summary>Empty segments that are ready for use.</summary>
    public int ReadySpares => _spares.Ready;

    public int MaxRecordBytes => _options.MaxRecordBytes;

    /// <summary>Whether <see cref="BeginRecord"/> would find space now. Lets a caller reject a write without an exception.</summary>
    public bool HasSpaceFor(int maxBytes)
    {
        RequireRecordSize(maxBytes);
        return _failure is null && !_disposed && (StagedHasSpaceFor(maxBytes) || _spares.CanTake);
    }

    /// <summary>
    /// Starts a record, which is written directly into the buffer of the next flush. Blocks if the segments are full and the next one is
    /// still being prepared.
    /// </summary>
    /// <param name="maxBytes">The record's maximum size, at most <see cref="SegmentLogOptions.MaxRecordBytes"/>.</param>
    /// <returns>The writer for the payload, valid until <see cref="EndRecord"/> or <see cref="CancelRecord"/>.</returns>
    /// <exception cref="LogFullException">The segments are full and no new one can be prepared. Nothing was staged.</exception>
    /// <exception cref="LogFailedException">A write or a flush has failed before.</exception>
    public IBufferWriter<byte> BeginRecord(int maxBytes)
    {
        RequireUsable();
        RequireNoOpenRecord();
        RequireRecordSize(maxBytes);
        if (!StagedHasSpaceFor(maxBytes))
        {
            _buffer.BeginGroup(_spares.Take(), SegmentLogOptions.SpaceInEmptySegment(_options.SegmentBytes));
        }
        else if (_buffer.LastGroup is null)
        {
            _buffer.BeginGroup(null, SpaceInCurrent);
        }

        _buffer.BeginRecord(maxBytes);
        return _buffer;
    }

    /// <summary>Completes the record; it is durable after the next <see cref="Flush"/>.</summary>
    /// <returns>The record's index.</returns>
    public long EndRecord()
    {
        RequireUsable();
        RequireOpenRecord();
        _buffer.EndRecord();
        return _lastIndex + _buffer.Records;
    }

    /// <summary>Discards the record in progress.</summary>
    public void CancelRecord()
    {
        RequireUsable();
        RequireOpenRecord();
        if (_buffer.CancelRecord() is { } spare)
        {
            _spares.Return(spare);
        }
    }

    /// <summary>Makes all staged records durable, with one write and one flush per affected segment; usually there is only one.</summary>
    /// <exception cref="LogFailedException">A write or a flush failed, now or earlier. Records up to <see cref="LastIndex"/> are durable;
    /// the outcome of later ones is unknown.</exception>
    public void Flush()
    {
        RequireUsable();
        RequireNoOpenRecord();
        try
        {
            foreach (var group in _buffer.Groups)
            {
                // Each step is flushed before the next, so the existence of a segment proves that all earlier records were durable.
                if (group.Spare is { } spare)
                {
                    BeginSegment(spare, _lastIndex + 1);
                }

                Append(_buffer.Seal(group, _seed, _lastIndex + 1), group.Records);
            }
        }
        catch (Exception e)
        {
            throw Fail(e);
        }

        _buffer.Clear();
    }

    /// <summary>
    /// Releases the segments whose records are all obsolete. They become spares, or are deleted if there are enough spares. Thread-safe.
    /// </summary>
    /// <param name="throughIndex">All records up to this one are durable elsewhere.</param>
    /// <exception cref="LogFailedException">The directory could not be flushed, or a write or flush has failed before.</exception>
    public void Recycle(long throughIndex)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(throughIndex, LastIndex);
        lock (_recycling)
        {
            RequireUsable();
            while (OldestIfOnlyUpTo(throughIndex) is { } oldest)
            {
                try
                {
                    if (!_spares.Recycle(oldest))
                    {
                        return;
                    }
                }
                catch (Exception e)
                {
                    throw Fail(e);
                }

                lock (_segmentsLock)
                {
                    _segments.RemoveAt(0);
                }
            }
        }
    }

    /// <summary>
    /// Shuts down cleanly: flushes the staged records and writes the clean shutdown marker, so that the next start can distinguish damage
    /// to the last group from a torn write. Without this call, <see cref="Dispose"/> leaves the log as a crash would.
    /// </summary>
    /// <exception cref="LogFailedException">A write or a flush failed, now or before; the end is not marked.</exception>
    public void Close()
    {
        Flush();
        if (!_endedOrderly)
        {
            var mark = new byte[GroupHeader.Bytes];
            GroupHeader.Seal(mark, _seed, _lastIndex + 1, bodyBytes: 0, records: 0);
            try
            {
                Append(mark, records: 0);
                _endedOrderly = true;
            }
            catch (Exception e)
            {
                throw Fail(e);
            }
        }

        Dispose();
    }

    public void Dispose()
    {
        // Wait for a running Recycle, because it uses the spares.
        lock (_recycling)
        {
            if (_disposed)
            {
                return;
            }

            _disposed = true;
        }

        _spares.Dispose();
        foreach (var group in _buffer.Groups)
        {
            group.Spare?.File.Dispose();
        }

        _current?.Dispose();
        _directoryLock.Dispose();
    }

    private long CurrentBytes
    {
        get
        {
            lock (_segmentsLock)
            {
                return _segments[^1].Bytes;
            }
        }
    }

    // Space is always reserved for the clean shutdown marker.
    private long SpaceInCurrent => CurrentBytes - _tailOffset - GroupHeader.Bytes;

    private bool StagedHasSpaceFor(int maxBytes) =>
        _buffer.LastGroup is { } group
            ? group.HasSpaceFor(maxBytes)
            : GroupHeader.BytesOfGroup(GroupHeader.RecordBytes(maxBytes)) <= SpaceInCurrent;

    private void Append(ReadOnlySpan<byte> group, int records)
    {
        _current!.Write(group, _tailOffset);
        _current.Flush();
        _tailOffset += group.Length;
        _endedOrderly = false;
        Volatile.Write(ref _appendedBytes, _appendedBytes + group.Length);
        Volatile.Write(ref _lastIndex, _lastIndex + records);
        WantSpareIfDue();
    }

    // Waits until part of the segment is used, so that a new log starts quickly and stays small.
    private void WantSpareIfDue()
    {
        if (_tailOffset >= CurrentBytes / UsedBeforeNext)
        {
            _spares.Want();
        }
    }

    private void BeginSegment(SpareSegment spare, long firstIndex)
    {
        var segment = new SegmentFile(SegmentFile.PathOf(_options.Directory, firstIndex), firstIndex, spare.File.Length);
        var header = new byte[SegmentHeader.Bytes];
        new SegmentHeader(Id, firstIndex, segment.Bytes).Write(header);
        _current?.Dispose();
        _current = spare.File;
        _current.Write(header, 0);
        _current.Flush();

        // This replaces the previous segment if it has no records, which happens when it was too small for this one.
        _files.Rename(spare.Path, segment.Path);
        _files.SyncDirectory(_options.Directory);
        _tailOffset = SegmentHeader.Bytes;
        lock (_segmentsLock)
        {
            if (_segments.Count > 0 && _segments[^1].FirstIndex == firstIndex)
            {
                _segments.RemoveAt(_segments.Count - 1);
            }

            _segments.Add(segment);
        }
    }

    private SegmentFile? OldestIfOnlyUpTo(long throughIndex)
    {
        lock (_segmentsLock)
        {
            return _segments.Count > 1 && _segments[1].FirstIndex <= throughIndex + 1 ? _segments[0] : null;
        }
    }

    private LogFailedException Fail(Exception e)
    {
        var first = Interlocked.CompareExchange(ref _failure, e, null) ?? e;
        return new LogFailedException(_options.Directory, first);
    }

    private void RequireUsable()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        if (Volatile.Read(ref _failure) is { } failure)
        {
            throw new LogFailedException(_options.Directory, failure);
        }
    }

    private void RequireRecordSize(int maxBytes)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(maxBytes);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(maxBytes, _options.MaxRecordBytes);
    }

    private void RequireOpenRecord()
    {
        if (!_buffer.HasOpenRecord)
        {
            throw new InvalidOperationException("No record is in progress.");
        }
    }

    private void RequireNoOpenRecord()
    {
        if (_buffer.HasOpenRecord)
        {
            throw new InvalidOperationException("A record is still in progress: it was neither ended nor canceled.");
        }
    }
}
