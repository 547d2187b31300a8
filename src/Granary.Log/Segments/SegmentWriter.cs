namespace Granary.Log.Segments;

/// <summary>
/// Owns the tail of a log: it appends groups to the current segment, and starts new segments. One thread writes; any may read
/// <see cref="LastIndex"/>.
/// </summary>
/// <remarks>
/// Every group is flushed before the next one starts. Recovery depends on that: only the last group can be torn, and the existence of a
/// segment proves that all earlier records were durable. After an exception the state on disk is unknown, and the writer must not be used.
/// </remarks>
internal sealed class SegmentWriter(Guid logId, SegmentLogOptions options, ILogFiles files, SegmentList segments, SpareSegments spares)
    : IDisposable
{
    private readonly SpareSchedule _schedule = new(options, TimeProvider.System);
    private readonly uint _seed = GroupHeader.Seed(logId);
    private ILogFile? _current;
    private long _currentBytes;
    private long _tailOffset;
    private long _lastIndex;
    private bool _endsWithShutdownMarker;

    /// <inheritdoc cref="SegmentLog.LastIndex"/>
    public long LastIndex => Volatile.Read(ref _lastIndex);

    /// <summary>The size of the current segment.</summary>
    public long CurrentBytes => _currentBytes;

    /// <summary>The space for groups in the current segment. Space is always reserved for the clean shutdown marker.</summary>
    public long FreeBytes => _currentBytes - _tailOffset - GroupHeader.Bytes;

    /// <summary>Continues a recovered log, and replays its records after <paramref name="after"/>.</summary>
    public void Resume(VerifiedLog found, long after, ReplayRecord replay)
    {
        foreach (var segment in found.Segments)
        {
            segments.Add(segment);
        }

        _current = files.Open(found.Last.Path);
        _currentBytes = found.Last.Bytes;
        _tailOffset = found.TailOffset;
        _lastIndex = found.LastIndex;
        _endsWithShutdownMarker = found.EndedOrderly;
        if (!found.EndedOrderly && found.TailOffset > SegmentHeader.Bytes)
        {
            MarkFlushed();
        }

        LogVerification.Replay(found, files, after, replay);
    }

    /// <summary>Makes a staged group durable, in a new segment if the group has reserved one.</summary>
    public void Append(GroupBuffer buffer, StagedGroup group)
    {
        if (group.Spare is { } spare)
        {
            BeginSegment(spare);
        }

        Write(buffer.Seal(group, _seed, _lastIndex + 1), group.Records);
        MarkFlushed();
    }

    /// <summary>Appends the clean shutdown marker, an empty group, unless the log already ends with one.</summary>
    public void MarkCleanShutdown()
    {
        if (!_endsWithShutdownMarker)
        {
            var marker = new byte[GroupHeader.Bytes];
            GroupHeader.Seal(marker, _seed, _lastIndex + 1, bodyBytes: 0, records: 0);
            Write(marker, records: 0);
            _endsWithShutdownMarker = true;
        }
    }

    /// <summary>Makes a spare the current segment. Its header is durable before the file gets a segment's name.</summary>
    public void BeginSegment(SpareSegment spare)
    {
        var firstIndex = _lastIndex + 1;
        var segment = new SegmentFile(SegmentFile.PathOf(options.Directory, firstIndex), firstIndex, spare.File.Length);
        var header = new byte[SegmentHeader.Bytes];
        new SegmentHeader(logId, firstIndex, segment.Bytes).Write(header);
        _current?.Dispose();
        _current = spare.File;
        _current.Write(header, 0);
        _current.Flush();

        // This replaces the previous segment if it has no records, which happens when it was too small for this one.
        files.Rename(spare.Path, segment.Path);
        files.SyncDirectory(options.Directory);
        _schedule.BeginSegment();
        _currentBytes = segment.Bytes;
        _tailOffset = SegmentHeader.Bytes;
        _endsWithShutdownMarker = false;
        segments.Add(segment);
    }

    public void WantSpareIfDue()
    {
        if (_schedule.IsDue(_tailOffset, _currentBytes))
        {
            spares.Want();
        }
    }

    public void Dispose() => _current?.Dispose();

    // Without the marker, damage to the last group would look like a torn write, and acknowledged records would be dropped. It needs no
    // flush of its own: the next group overwrites it, and otherwise the system writes it back.
    private void MarkFlushed()
    {
        Span<byte> marker = stackalloc byte[GroupHeader.Bytes];
        GroupHeader.SealFlushMarker(marker, _seed, _lastIndex + 1);
        _current!.Write(marker, _tailOffset);
    }

    private void Write(ReadOnlySpan<byte> group, int records)
    {
        _current!.Write(group, _tailOffset);
        _current.Flush();
        _tailOffset += group.Length;
        _endsWithShutdownMarker = false;
        Volatile.Write(ref _lastIndex, _lastIndex + records);
        WantSpareIfDue();
    }
}
