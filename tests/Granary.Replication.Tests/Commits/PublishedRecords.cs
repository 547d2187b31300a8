using System.Buffers;
using Granary.Log;
using Granary.Storage.Replicas;

namespace Granary.Replication.Tests.Commits;

/// <summary>
/// A log that stores nothing. It records what was durable and what followers were allowed to publish, along with what the replica had
/// published at the time.
/// </summary>
internal sealed class PublishedRecords(Replica replica) : IRecordLog
{
    private readonly MemoryRecordLog _records = new();
    private long _last;
    private long _durable;
    private long _shown;

    public long Durable => Volatile.Read(ref _durable);

    public long PublishedIndex => Volatile.Read(ref _shown);

    /// <summary>Whether followers were ever allowed to publish a record that was not yet visible here.</summary>
    public bool WasAhead { get; private set; }

    public int MaxRecordBytes => _records.MaxRecordBytes;

    public bool HasSpaceFor(int maxBytes) => true;

    public IBufferWriter<byte> BeginRecord(int maxBytes) => _records.BeginRecord(maxBytes);

    public long EndRecord() => _last = _records.EndRecord();

    public void Flush() => Volatile.Write(ref _durable, _last);

    public void MarkPublished()
    {
        WasAhead |= replica.State.AppliedIndex < _durable;
        Volatile.Write(ref _shown, _durable);
    }

    public void Recycle(long throughIndex) => _records.Recycle(throughIndex);

    public void Close() => _records.Close();

    public void Dispose() => _records.Dispose();
}
