using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;

namespace Granary.Replication.Commits;

/// <summary>Applies log records to a replica during replay or on a follower, combining many records into each write to the store.</summary>
public sealed class RecordReplay(Replica replica, FullStoreRetry? retry = null)
{
    private const int RecordsPerPublish = 256;
    private const long BytesPerPublish = 512 << 10;

    // The replica is flushed after this many bytes. This bounds the replay after a crash when nothing else flushes.
    private const long FlushedBytes = 64 << 20;

    private long _bytes;
    private long _unpublishedBytes;

    // The flush runs in the background, so the reader of later records never waits for it.
    private Task _flush = Task.CompletedTask;

    /// <summary>The index of the last applied record, which may not be visible yet.</summary>
    public long AppliedIndex { get; private set; } = replica.State.AppliedIndex;

    public Replica Replica => replica;

    /// <summary>The leader that wrote that record.</summary>
    public ulong LeaderId { get; private set; } = replica.State.LeaderId;

    public void Apply(long index, ReadOnlySpan<byte> record) => Apply(index, LogRecord.Decode(record), record.Length);

    internal void Apply(long index, LogRecord decoded, int encodedBytes)
    {
        replica.Apply(index, decoded, retry);
        AppliedIndex = index;
        LeaderId = (decoded as TermRecord)?.LeaderId ?? LeaderId;
        _bytes += encodedBytes;
        _unpublishedBytes += encodedBytes;
        if (index % RecordsPerPublish == 0 || _unpublishedBytes > BytesPerPublish)
        {
            Publish();
        }

        if (_bytes > FlushedBytes && _flush.IsCompleted)
        {
            Publish();
            _bytes = 0;
            _flush = Task.Factory.StartNew(Flush, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }
    }

    private void Flush()
    {
        try
        {
            replica.Flush();
        }
        catch (Exception exception) when (exception is StoreFullException or ObjectDisposedException)
        {
            // Either the disk is full, and a crash has more to replay until space is freed, or the replica has been disposed.
        }
    }

    /// <summary>Makes all applied records visible.</summary>
    public void Publish()
    {
        if (replica.HasUnpublished)
        {
            replica.Publish(retry);
        }

        _unpublishedBytes = 0;
    }
}
