using Microsoft.Extensions.Logging;

namespace Granary.Log.Segments;

/// <summary>Owns a log's empty segments: prepares them in advance on a dedicated thread, and hands them out.</summary>
internal sealed partial class SpareSegments : IDisposable
{
    // Linux caches a file in chunks as large as its first writes, and each flush visits all blocks of a chunk. With 1 MiB a flush takes 10% longer.
    private const int ZeroBytes = 64 << 10;

    // One flush of a whole segment occupies the disk for long enough to stall the log's own flushes.
    private const int ZeroBytesPerFlush = 2 << 20;

    private readonly SegmentLogOptions _options;
    private readonly ILogFiles _files;
    private readonly ILogger _logger;
    private readonly Thread _preparing;

    // Guards the fields below; pulsed at every change of them. No file is touched while it is held.
    private readonly object _changed = new();
    private readonly List<SpareSegment> _ready = [];
    private int _lastNumber;
    private bool _isWanted;
    private bool _stopping;

    // Whether the log is blocked until a spare is ready. Every flush of that spare then delays a write.
    private volatile bool _isAwaited;

    // Why the last attempt to prepare a spare failed; null if it succeeded, in which case callers may wait for the next spare.
    private Exception? _failure;

    /// <summary>Adopts the spares in the directory, and deletes those that are unusable.</summary>
    public SpareSegments(SegmentLogOptions options, ILogFiles files, ILogger logger)
    {
        _options = options;
        _files = files;
        _logger = logger;
        AdoptExisting();
        _preparing = new Thread(PrepareWhenWanted) { IsBackground = true, Name = "log spare segments" };
        _preparing.Start();
    }

    public int Ready
    {
        get
        {
            lock (_changed)
            {
                return _ready.Count;
            }
        }
    }

    /// <summary>Whether <see cref="Take"/> has a spare to give, or would wait for one that is being prepared.</summary>
    public bool CanTake
    {
        get
        {
            lock (_changed)
            {
                return _ready.Count > 0 || (_failure is null && !_stopping);
            }
        }
    }

    /// <summary>Requests that spares be prepared, until the next one is taken.</summary>
    public void Want()
    {
        if (!Volatile.Read(ref _isWanted))
        {
            lock (_changed)
            {
                _isWanted = true;
                Monitor.PulseAll(_changed);
            }
        }
    }

    /// <summary>Takes a spare. Waits for one that is being prepared, but not for space on a full disk.</summary>
    /// <exception cref="LogFullException">The last attempt to prepare one has failed.</exception>
    public SpareSegment Take()
    {
        lock (_changed)
        {
            Want();
            while (_ready.Count == 0 && _failure is null && !_stopping)
            {
                _isAwaited = true;
                Monitor.Wait(_changed);
            }

            _isAwaited = false;
            if (TakeReady(static _ => true) is not { } spare)
            {
                throw new LogFullException(_options.Directory, _failure);
            }

            _isWanted = false;
            return spare;
        }
    }

    /// <summary>Fills the spares that hold old records with zeros. No segment may be recycled meanwhile.</summary>
    /// <exception cref="IOException">A spare could neither be overwritten nor deleted.</exception>
    public void ZeroAll()
    {
        while (TakeReady(static spare => !spare.IsZeroed) is { } spare)
        {
            AddZeroed(spare);
        }
    }

    /// <summary>Takes a spare that holds only zeros, or creates one: of the given size, or a small one on a nearly full disk.</summary>
    /// <exception cref="IOException">There is no disk space for it, or the disk failed.</exception>
    public SpareSegment TakeZeroed(long bytes)
    {
        try
        {
            return TakeReady(static spare => spare.IsZeroed) ?? Make(bytes);
        }
        catch (IOException) when (_options.FirstSegmentBytes < bytes)
        {
            return Make(_options.FirstSegmentBytes.Value);
        }
    }

    /// <summary>Makes a segment that is no longer needed a spare, or deletes it when there are enough.</summary>
    /// <param name="segment">The segment.</param>
    /// <param name="reuse">How it may be reused.</param>
    /// <returns>Whether the segment is gone; when it could be neither renamed nor deleted, it stays and nothing is lost.</returns>
    /// <exception cref="IOException">The directory could not be flushed.</exception>
    public bool Recycle(SegmentFile segment, SegmentReuse reuse)
    {
        SpareSegment? spare = null;
        try
        {
            if (reuse != SegmentReuse.Never && segment.Bytes == _options.SegmentBytes && NumberIfKept() is { } number)
            {
                var path = SegmentFile.SparePath(_options.Directory, number, SegmentFile.SpareExtension);
                spare = new SpareSegment(_files.Open(segment.Path), path);
                _files.Rename(segment.Path, path);
            }
            else
            {
                _files.Delete(segment.Path);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            spare?.File.Dispose();
            Log.SegmentKept(_logger, segment.Path, e);
            return false;
        }

        // Sync before the file is handed out. If its header were rewritten while the directory on disk still had its old name, the log
        // would be rejected after a power loss. Each segment is synced separately, so that none can disappear before an older one.
        _files.SyncDirectory(_options.Directory);
        if (spare is not null)
        {
            Action<SpareSegment> add = reuse == SegmentReuse.Zeroed ? AddZeroed : Add;
            add(spare);
            return true;
        }

        lock (_changed)
        {
            // Disk space may be available now, so retry immediately.
            Monitor.PulseAll(_changed);
        }

        return true;
    }

    public void Dispose()
    {
        lock (_changed)
        {
            _stopping = true;
            Monitor.PulseAll(_changed);
        }

        _preparing.Join();
        while (TakeReady(static _ => true) is { } spare)
        {
            spare.File.Dispose();
        }
    }

    private void AdoptExisting()
    {
        foreach (var path in Directory.EnumerateFiles(_options.Directory, "*" + SegmentFile.UnfinishedExtension).ToList())
        {
            _files.Delete(path);
        }

        foreach (var path in Directory.EnumerateFiles(_options.Directory, "*" + SegmentFile.SpareExtension).Order().ToList())
        {
            if (int.TryParse(Path.GetFileNameWithoutExtension(path), out var number))
            {
                _lastNumber = Math.Max(_lastNumber, number);
            }

            var file = _files.Open(path);
            if (file.Length == _options.SegmentBytes && _ready.Count < _options.MaxSpareSegments)
            {
                _ready.Add(new SpareSegment(file, path));
                continue;
            }

            file.Dispose();
            _files.Delete(path);
        }
    }

    private void PrepareWhenWanted()
    {
        while (WaitUntilWanted())
        {
            try
            {
                Add(Make(_options.SegmentBytes));
                RecordSuccess();
            }
            catch (Exception e)
            {
                RecordFailureAndPause(e);
            }
        }
    }

    private bool WaitUntilWanted()
    {
        lock (_changed)
        {
            while (!_stopping && (!_isWanted || _ready.Count >= _options.SpareSegments))
            {
                Monitor.Wait(_changed);
            }

            return !_stopping;
        }
    }

    /// <summary>Creates a segment synchronously, without adding it to the spares.</summary>
    /// <exception cref="IOException">There is no disk space for it, or the disk failed.</exception>
    public SpareSegment Make(long bytes)
    {
        var number = NextNumber();
        var unfinished = SegmentFile.SparePath(_options.Directory, number, SegmentFile.UnfinishedExtension);
        var path = SegmentFile.SparePath(_options.Directory, number, SegmentFile.SpareExtension);
        ILogFile? file = null;
        try
        {
            file = _files.Create(unfinished, bytes);
            FillWithZeros(file, bytes);
            file.Flush();
            _files.Rename(unfinished, path);

            // The log syncs the directory when it gives the file a segment's name. Until then, a power loss costs only an empty file.
            if (!_isAwaited)
            {
                _files.SyncDirectory(_options.Directory);
            }

            return new SpareSegment(file, path, IsZeroed: true);
        }
        catch
        {
            // This file holds no log data, so its failed flush does not affect the log. Delete it, because the partial file would only keep
            // the disk full.
            file?.Dispose();
            DeleteIfPossible(unfinished);
            DeleteIfPossible(path);
            throw;
        }
    }

    // The zeros are really written: a file that is only given its size still needs a metadata update on the first flush of each block.
    private void FillWithZeros(ILogFile file, long bytes)
    {
        var zeros = new byte[Math.Min(ZeroBytes, bytes)];
        for (var offset = 0L; offset < bytes; offset += zeros.Length)
        {
            ObjectDisposedException.ThrowIf(Volatile.Read(ref _stopping), this);
            if (offset > 0 && offset % ZeroBytesPerFlush == 0 && !_isAwaited)
            {
                file.Flush();
            }

            file.Write(zeros.AsSpan(0, (int)Math.Min(zeros.Length, bytes - offset)), offset);
        }
    }

    private void DeleteIfPossible(string path)
    {
        try
        {
            _files.Delete(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Log.SpareLeftBehind(_logger, path, e);
        }
    }

    private int? NumberIfKept()
    {
        lock (_changed)
        {
            return _ready.Count < _options.MaxSpareSegments ? ++_lastNumber : null;
        }
    }

    private int NextNumber()
    {
        lock (_changed)
        {
            return ++_lastNumber;
        }
    }

    private SpareSegment? TakeReady(Predicate<SpareSegment> isSuitable)
    {
        lock (_changed)
        {
            var spare = _ready.Find(isSuitable);
            if (spare is not null)
            {
                _ready.Remove(spare);
                Monitor.PulseAll(_changed);
            }

            return spare;
        }
    }

    // The file is overwritten and not replaced, because a nearly full disk would have no space for another.
    private void AddZeroed(SpareSegment spare)
    {
        try
        {
            FillWithZeros(spare.File, spare.File.Length);
            spare.File.Flush();
        }
        catch (IOException)
        {
            spare.File.Dispose();
            _files.Delete(spare.Path);
            return;
        }

        Add(spare with { IsZeroed = true });
    }

    private void Add(SpareSegment spare)
    {
        lock (_changed)
        {
            _ready.Add(spare);
            Monitor.PulseAll(_changed);
        }
    }

    private void RecordSuccess()
    {
        lock (_changed)
        {
            if (_failure is not null)
            {
                Log.SpareReadyAgain(_logger, _options.Directory);
            }

            _failure = null;
        }
    }

    private void RecordFailureAndPause(Exception e)
    {
        lock (_changed)
        {
            if (_stopping)
            {
                return;
            }

            if (_failure is null)
            {
                Log.SpareFailed(_logger, _options.Directory, _options.SpareRetryInterval, e);
            }

            _failure = e;
            Monitor.PulseAll(_changed);
            Monitor.Wait(_changed, _options.SpareRetryInterval);
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Error, "Cannot preallocate a log segment in {Directory}; retrying every {Interval}.")]
        public static partial void SpareFailed(ILogger logger, string directory, TimeSpan interval, Exception exception);

        [LoggerMessage(2, LogLevel.Information, "Preallocation of log segments in {Directory} has recovered.")]
        public static partial void SpareReadyAgain(ILogger logger, string directory);

        [LoggerMessage(3, LogLevel.Warning, "Could not delete the incomplete log segment {Path}; it will be deleted at the next start.")]
        public static partial void SpareLeftBehind(ILogger logger, string path, Exception exception);

        [LoggerMessage(4, LogLevel.Warning, "Could not recycle the obsolete log segment {Path}; will retry later.")]
        public static partial void SegmentKept(ILogger logger, string path, Exception exception);
    }
}
