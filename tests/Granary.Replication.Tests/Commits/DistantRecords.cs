using System.Buffers;
using System.Threading.Channels;
using Granary.Log;

namespace Granary.Replication.Tests.Commits;

/// <summary>A pipelined log that stores nothing, and whose flushes the test completes.</summary>
internal sealed class DistantRecords : IRecordLog
{
    private readonly MemoryRecordLog _records = new();
    private readonly Channel<TaskCompletionSource> _flushes = Channel.CreateUnbounded<TaskCompletionSource>();

    // Bounds every wait, so that a failing test ends.
    private readonly CancellationTokenSource _deadline = new(TimeSpan.FromMinutes(1));

    public int MaxRecordBytes => _records.MaxRecordBytes;

    public CancellationToken TermEnded { get; init; }

    public TimeSpan? PipelineInterval => TimeSpan.Zero;

    /// <summary>Waits until another flush has started.</summary>
    public ValueTask<TaskCompletionSource> NextFlush() => _flushes.Reader.ReadAsync(_deadline.Token);

    public bool HasSpaceFor(int maxBytes) => true;

    public IBufferWriter<byte> BeginRecord(int maxBytes) => _records.BeginRecord(maxBytes);

    public long EndRecord() => _records.EndRecord();

    public void Flush() => _records.Flush();

    public Task BeginFlush()
    {
        var flush = new TaskCompletionSource();
        _flushes.Writer.TryWrite(flush);
        return flush.Task.WaitAsync(_deadline.Token);
    }

    public void Recycle(long throughIndex) => _records.Recycle(throughIndex);

    public void Close() => _records.Close();

    public void Dispose()
    {
        _records.Dispose();
        _deadline.Dispose();
    }
}
