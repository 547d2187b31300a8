using System.Buffers;

namespace Granary.Log;

/// <summary>A log that stores nothing, for an in-memory replica that is lost when the process exits.</summary>
public sealed class MemoryRecordLog : IRecordLog
{
    private readonly ArrayBufferWriter<byte> _forgotten = new();
    private long _lastIndex;

    public int MaxRecordBytes => int.MaxValue;

    public bool HasSpaceFor(int maxBytes) => true;

    public IBufferWriter<byte> BeginRecord(int maxBytes)
    {
        _forgotten.ResetWrittenCount();
        return _forgotten;
    }

    public long EndRecord() => ++_lastIndex;

    public void Flush()
    {
        // There is nothing to make durable.
    }

    public void Recycle(long throughIndex)
    {
        // Nothing is kept.
    }

    public void Close()
    {
        // Nothing is open.
    }

    public void Dispose()
    {
        // Nothing is held.
    }
}
