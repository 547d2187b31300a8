using System.Buffers;
using Microsoft.Extensions.Logging;

namespace Granary.Log.Segments;

/// <summary>
/// A log of records in segment files. A single writer stages records and makes them all durable with one flush. Recycling, erasure and
/// the properties are thread-safe; all other members must be used by one thread at a time.
/// </summary>
/// <remarks>
/// This type stages records and keeps the log's failure. The <see cref="SegmentWriter"/> writes the staged groups, the
/// <see cref="SegmentList"/> records which segments exist, and <see cref="SpareSegments"/> prepares new ones in the background.
/// </remarks>
public sealed partial class SegmentLog : IRecordLog
{
    private readonly SegmentLogOptions _options;
    private readonly DirectoryLock _directoryLock;
    private readonly SpareSegments _spares;
    private readonly SegmentList _segments = new();
    private readonly SegmentWriter _writer;
    private readonly GroupBuffer _buffer = new();

    // Held during the file operations of Recycle, so that segments are removed oldest first.
    private readonly Lock _recycling = new();

    // Held while the writer stages a group or writes, so that an erasure can start a segment in an idle log. Taken after the other lock.
    private readonly Lock _appending = new();

    // The first write or flush that failed. The failure is permanent, because the state that it left on disk is unknown.
    private Exception? _failure;
    private bool _disposed;

    private SegmentLog(SegmentLogOptions options, ILogFiles files, DirectoryLock directoryLock, SpareSegments spares, Guid id)
    {
        _options = options;
        _directoryLock = directoryLock;
        _spares = spares;
        _writer = new SegmentWriter(id, options, files, _segments, spares);
        Id = id;
    }

    /// <summary>The log's ID, generated when it was created.</summary>
    public Guid Id { get; }

    /// <summary>The last durable record; 0 when there is none.</summary>
    public long LastIndex => _writer.LastIndex;

    /// <summary>The first record that the log still has, or will have when it is empty.</summary>
    public long FirstIndex => _segments.FirstIndex;

    /// <summary>Empty segments that are ready for use.</summary>
    public int ReadySpares => _spares.Ready;

    public int MaxRecordBytes => _options.MaxRecordBytes;

    /// <summary>
    /// Opens the log, or creates it if the directory has none. It verifies the whole log, makes the last group durable again, and then
    /// replays the records.
    /// </summary>
    /// <param name="options">Settings.</param>
    /// <param name="after">The last record that the caller's state holds; 0 when it holds none. Null replays every record that has not been recycled.</param>
    /// <param name="replay">Receives the later records, in order.</param>
    /// <param name="logger">Logs what was found.</param>
    /// <param name="files">For tests; the real file system when null.</param>
    /// <exception cref="ArgumentException">A setting is out of its range.</exception>
    /// <exception cref="LogInUseException">The log is open elsewhere.</exception>
    /// <exception cref="LogDamagedException">The log differs from what was made durable, or is inconsistent with <paramref name="after"/>.
    /// Nothing was changed or replayed.</exception>
    /// <exception cref="LogFullException">There is no disk space for the first segment.</exception>
    /// <exception cref="LogFailedException">A write or a flush failed.</exception>
    public static SegmentLog Open(
        SegmentLogOptions options, long? after, ReplayRecord replay, ILogger logger, ILogFiles? files = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(replay);
        ArgumentNullException.ThrowIfNull(logger);
        ArgumentOutOfRangeException.ThrowIfNegative(after ?? 0, nameof(after));
        options.Validate();
        options = options with { Directory = Path.GetFullPath(options.Directory) };
        files ??= DiskLogFiles.Instance;
        LogRecovery.CreateDirectory(options.Directory, files);

        var directoryLock = DirectoryLock.Take(options.Directory);
        SpareSegments? spares = null;
        SegmentLog? log = null;
        try
        {
            var found = LogRecovery.Recover(options.Directory, after, files);
            spares = new SpareSegments(options, files, logger);
            log = new SegmentLog(options, files, directoryLock, spares, found?.Id ?? Guid.NewGuid());
            log.Start(found, after ?? (found is null ? 0 : found.Segments[0].FirstIndex - 1), replay, logger);
            log._writer.WantSpareIfDue();
            return log;
        }
        catch
        {
            spares?.Dispose();
            log?.Dispose();
            directoryLock.Dispose();
            throw;
        }
    }

    /// <summary>Whether <see cref="BeginRecord"/> would find space now. Lets a caller reject a write without an exception.</summary>
    public bool HasSpaceFor(int maxBytes)
    {
        RequireRecordSize(maxBytes);
        using var appending = _appending.EnterScope();
        return _failure is null && !_disposed && (StagedHasSpaceFor(maxBytes) || _spares.CanTake);
    }

    /// <summary>
    /// Starts a record, which is written directly into the buffer of the next flush. Blocks if the segments are full and the next one is
    /// still being prepared.
    /// </summary>
    /// <param name="maxBytes">The record's maximum size, at most <see cref="SegmentLogOptions.MaxRecordBytes"/>.</param>
    /// <returns>The writer for the payload, valid until <see cref="EndRecord"/>.</returns>
    /// <exception cref="LogFullException">The segments are full and no new one can be prepared. Nothing was staged.</exception>
    /// <exception cref="LogFailedException">A write or a flush has failed before.</exception>
    public IBufferWriter<byte> BeginRecord(int maxBytes)
    {
        RequireUsable();
        RequireNoOpenRecord();
        RequireRecordSize(maxBytes);
        using var appending = _appending.EnterScope();
        if (!StagedHasSpaceFor(maxBytes))
        {
            _buffer.BeginGroup(_spares.Take(), SegmentLogOptions.SpaceInEmptySegment(_options.SegmentBytes));
        }
        else if (_buffer.LastGroup is null)
        {
            _buffer.BeginGroup(null, _writer.FreeBytes);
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
        return LastIndex + _buffer.Records;
    }

    /// <summary>Makes all staged records durable, with one write and one flush per affected segment; usually there is only one.</summary>
    /// <exception cref="LogFailedException">A write or a flush failed, now or earlier. Records up to <see cref="LastIndex"/> are durable;
    /// the outcome of later ones is unknown.</exception>
    public void Flush()
    {
        RequireUsable();
        RequireNoOpenRecord();
        using var appending = _appending.EnterScope();
        try
        {
            foreach (var group in _buffer.Groups)
            {
                _writer.Append(_buffer, group);
            }
        }
        catch (Exception e)
        {
            throw Fail(e);
        }

        _buffer.Clear();
        RotateIfRequested();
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
            while (_segments.OldestIfObsolete(throughIndex) is { } oldest)
            {
                try
                {
                    if (!_spares.Recycle(oldest, ReuseOf(oldest)))
                    {
                        return;
                    }
                }
                catch (Exception e)
                {
                    throw Fail(e);
                }

                _segments.RemoveOldest();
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
        try
        {
            using var appending = _appending.EnterScope();
            _writer.MarkCleanShutdown();
        }
        catch (Exception e)
        {
            throw Fail(e);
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

        CancelRotation();
        _spares.Dispose();
        foreach (var group in _buffer.Groups)
        {
            group.Spare?.File.Dispose();
        }

        _writer.Dispose();
        _directoryLock.Dispose();
    }

    private bool StagedHasSpaceFor(int maxBytes) =>
        _buffer.LastGroup is { } group
            ? group.HasSpaceFor(maxBytes)
            : GroupHeader.BytesOfGroup(GroupHeader.RecordBytes(maxBytes)) <= _writer.FreeBytes;

    private void Start(VerifiedLog? found, long after, ReplayRecord replay, ILogger logger)
    {
        if (found is null)
        {
            CreateFirstSegment();
            Log.Created(logger, Id, _options.Directory);
            return;
        }

        _writer.Resume(found, after, replay);
        Log.Opened(logger, Id, _options.Directory, FirstIndex, LastIndex, LastIndex - after, found.EndedOrderly);
    }

    private void CreateFirstSegment()
    {
        SpareSegment first;
        try
        {
            first = _spares.Make(_options.FirstSegmentBytes ?? _options.SegmentBytes);
        }
        catch (IOException e)
        {
            throw new LogFullException(_options.Directory, e);
        }

        try
        {
            _writer.BeginSegment(first);
        }
        catch (IOException e)
        {
            throw Fail(e);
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
            throw new InvalidOperationException("A record is still in progress: it has not been ended.");
        }
    }

    private static partial class Log
    {
        [LoggerMessage(10, LogLevel.Information, "Created log {Id} in {Directory}.")]
        public static partial void Created(ILogger logger, Guid id, string directory);

        [LoggerMessage(
            11,
            LogLevel.Information,
            "Opened log {Id} in {Directory}: records {First} to {Last}, {Replayed} of them replayed; clean shutdown: {EndedOrderly}.")]
        public static partial void Opened(
            ILogger logger, Guid id, string directory, long first, long last, long replayed, bool endedOrderly);
    }
}
