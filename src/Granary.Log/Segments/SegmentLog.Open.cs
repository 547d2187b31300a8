using Granary.Files;
using Microsoft.Extensions.Logging;

namespace Granary.Log.Segments;

public sealed partial class SegmentLog
{
    /// <summary>
    /// Opens the log, or creates it if the directory has none. It verifies the whole log, makes the last group durable again, and then
    /// replays the records.
    /// </summary>
    /// <param name="options">Settings.</param>
    /// <param name="after">The last record that the caller's state holds; 0 when it holds none.</param>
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
        SegmentLogOptions options, long after, ReplayRecord replay, ILogger logger, ILogFiles? files = null)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(replay);
        ArgumentNullException.ThrowIfNull(logger);
        ArgumentOutOfRangeException.ThrowIfNegative(after);
        options.Validate();
        options = options with { Directory = Path.GetFullPath(options.Directory) };
        files ??= DiskLogFiles.Instance;
        CreateDirectory(options.Directory, files);

        var directoryLock = DirectoryLock.Take(options.Directory);
        SpareSegments? spares = null;
        SegmentLog? log = null;
        try
        {
            var found = LogVerification.Verify(options.Directory, files);
            RequireFit(options.Directory, found, after);
            if (found is not null)
            {
                MakeLastGroupDurable(options.Directory, found, files);
            }

            spares = new SpareSegments(options, files, logger);
            log = new SegmentLog(options, files, directoryLock, spares, found?.Id ?? Guid.NewGuid());
            log.Start(found, after, replay, logger);
            log.WantSpareIfDue();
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

    private static void CreateDirectory(string directory, ILogFiles files)
    {
        if (!Directory.Exists(directory))
        {
            PrivateFiles.CreateDirectory(directory);
            if (Path.GetDirectoryName(directory) is { } parent)
            {
                files.SyncDirectory(parent);
            }
        }
    }

    internal static void RequireFit(string directory, VerifiedLog? found, long after)
    {
        if (found is null)
        {
            if (after > 0)
            {
                throw new LogDamagedException(directory, 0, $"there is no log here, but the store is at record {after}");
            }

            return;
        }

        if (found.LastIndex < after)
        {
            throw new LogDamagedException(
                found.Last.Path, found.TailOffset, $"the log ends with record {found.LastIndex}, but the store is at record {after}");
        }

        if (found.Segments[0].FirstIndex > after + 1)
        {
            throw new LogDamagedException(
                found.Segments[0].Path,
                0,
                $"the log starts with record {found.Segments[0].FirstIndex}, but the store is at record {after}: the records in between are missing");
        }
    }

    /// <summary>
    /// Readable data is not necessarily on disk. A process that was killed, or whose flush failed, leaves its last group in the page cache,
    /// and after a failed flush the pages even count as clean. So the last group is rewritten and flushed before anything depends on it;
    /// all earlier groups were flushed before it was written. The same write zeroes the header of a torn group, which is its only part that
    /// could be mistaken for valid data.
    /// </summary>
    private static void MakeLastGroupDurable(string directory, VerifiedLog found, ILogFiles files)
    {
        try
        {
            files.SyncDirectory(directory);
            using var file = files.Open(found.Last.Path);
            var cut = Math.Min(GroupHeader.Bytes, found.Last.Bytes - found.TailOffset);
            var bytes = new byte[found.TailOffset - found.LastGroupOffset + cut];
            file.Read(bytes.AsSpan(0, bytes.Length - (int)cut), found.LastGroupOffset);
            file.Write(bytes, found.LastGroupOffset);
            file.Flush();
        }
        catch (IOException e)
        {
            throw new LogFailedException(directory, e);
        }
    }

    private void Start(VerifiedLog? found, long after, ReplayRecord replay, ILogger logger)
    {
        if (found is null)
        {
            CreateFirstSegment();
            Log.Created(logger, Id, _options.Directory);
            return;
        }

        _segments.AddRange(found.Segments);
        _current = _files.Open(found.Last.Path);
        _tailOffset = found.TailOffset;
        _lastIndex = found.LastIndex;
        _endedOrderly = found.EndedOrderly;
        _appendedBytes = LogVerification.Replay(found, _files, after, replay);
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
            BeginSegment(first, firstIndex: 1);
        }
        catch (IOException e)
        {
            throw Fail(e);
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
