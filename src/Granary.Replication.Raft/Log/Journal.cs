using System.Buffers;
using System.Diagnostics;
using Granary.Log;
using Granary.Replication.Commits;
using Granary.Storage.Binary;

namespace Granary.Replication.Raft.Log;

/// <summary>
/// Makes frames durable in the order in which they were staged. One thread writes all staged frames with one flush, so the leader can replicate an entry
/// while it is being flushed. A full disk stalls the journal until space is freed; any other failure is permanent.
/// </summary>
internal sealed class Journal : IDisposable
{
    private static readonly TimeSpan FullDiskRetryInterval = TimeSpan.FromMilliseconds(100);

    private readonly IRecordLog _records;
    private readonly Thread _thread;

    // A monitor, because the writing thread waits on it.
    private readonly object _gate = new();
    private readonly TaskCompletionSource<Exception> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private List<JournalFrame> _staged = [];
    private long _lastPosition;
    private long _durablePosition;
    private volatile bool _isClosing;
    private volatile CommitLogMetrics? _metrics;

    // The flush in progress or the last one, with its last position; and the flush that will take the staged frames.
    private (long Through, Task Task) _flushing;
    private TaskCompletionSource _nextFlush = NewFlush();

    /// <param name="records">The record log, which the journal now owns.</param>
    /// <param name="lastPosition">The index of its last record.</param>
    public Journal(IRecordLog records, long lastPosition)
    {
        _records = records;
        _lastPosition = lastPosition;
        _durablePosition = lastPosition;
        _flushing = (lastPosition, Task.CompletedTask);
        _thread = new Thread(Run) { IsBackground = true, Name = "granary raft journal" };
        _thread.Start();
    }

    /// <summary>Completes with the cause when the journal can no longer be written.</summary>
    public Task<Exception> Failed => _failed.Task;

    public FlushTimes Flushes { get; } = new();

    public int MaxPayloadBytes => _records.MaxRecordBytes - JournalFrame.MaxEntryHeadBytes;

    /// <summary>Reports the flushes from now on.</summary>
    public void ReportTo(CommitLogMetrics metrics) => _metrics = metrics;

    /// <summary>Stages a frame, and returns its position.</summary>
    public long Stage(JournalFrame frame)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isClosing, this);
            _staged.Add(frame);
            Monitor.Pulse(_gate);
            return ++_lastPosition;
        }
    }

    /// <summary>Completes when the frames up to a position are durable, or with the journal's failure.</summary>
    public Task WhenDurable(long position)
    {
        lock (_gate)
        {
            if (position <= _durablePosition)
            {
                return Task.CompletedTask;
            }

            return position <= _flushing.Through ? _flushing.Task : _nextFlush.Task;
        }
    }

    /// <summary>Releases the disk space of durable frames that are obsolete.</summary>
    public void Recycle(long throughPosition) => _records.Recycle(throughPosition);

    /// <inheritdoc cref="IRecordLog.BeginErasure"/>
    public Task<long> BeginErasure() => _records.BeginErasure();

    /// <inheritdoc cref="IRecordLog.HasRecycled"/>
    public bool HasRecycled(long throughPosition) => _records.HasRecycled(throughPosition);

    /// <summary>Flushes the staged frames, and closes the record log.</summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isClosing = true;
            Monitor.Pulse(_gate);
        }

        _thread.Join();
        _records.Dispose();
    }

    private static TaskCompletionSource NewFlush() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private void Run()
    {
        var head = new ByteWriter();
        TaskCompletionSource? flush = null;
        try
        {
            while (Take(out flush) is { } frames)
            {
                var start = Stopwatch.GetTimestamp();
                var bytes = 0L;
                foreach (var frame in frames)
                {
                    head.Clear();
                    var payload = frame.Encode(head);
                    var record = BeginRecord(head.Written.Length + payload.Length);
                    record.Write(head.Written);
                    record.Write(payload.Span);
                    _records.EndRecord();
                    bytes += head.Written.Length + payload.Length;
                }

                var written = Stopwatch.GetTimestamp();
                _records.Flush();
                var duration = Stopwatch.GetElapsedTime(written);
                Flushes.Record(duration);
                _metrics?.RecordFlush(Stopwatch.GetElapsedTime(start, written), duration, bytes);
                lock (_gate)
                {
                    _durablePosition = _flushing.Through;
                }

                flush!.SetResult();
            }

            _records.Close();
        }
        catch (Exception exception)
        {
            _failed.SetResult(exception);
            flush?.SetException(exception);
            _nextFlush.SetException(exception);
        }
    }

    private IBufferWriter<byte> BeginRecord(int bytes)
    {
        while (true)
        {
            try
            {
                return _records.BeginRecord(bytes);
            }
            catch (LogFullException) when (!_isClosing)
            {
                Thread.Sleep(FullDiskRetryInterval);
            }
        }
    }

    // Returns null when the journal is closing and nothing is left to write.
    private List<JournalFrame>? Take(out TaskCompletionSource? flush)
    {
        lock (_gate)
        {
            while (_staged.Count == 0 && !_isClosing)
            {
                Monitor.Wait(_gate);
            }

            if (_staged.Count == 0)
            {
                flush = null;
                return null;
            }

            flush = _nextFlush;
            _nextFlush = NewFlush();
            _flushing = (_lastPosition, flush.Task);
            var frames = _staged;
            _staged = [];
            return frames;
        }
    }
}
