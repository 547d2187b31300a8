using Granary.Storage.Replicas;
using Granary.Storage.Stores;

namespace Granary.Log.Commits;

/// <summary>Applies records of a log to a replica that nobody serves from yet, many for each write of the store.</summary>
public sealed class Replaying(Replica replica)
{
    private const int RecordsPerPublish = 256;
    private const long BytesPerPublish = 512 << 10;

    // What a crash may have to replay at most, where nobody else flushes.
    private const long FlushedBytes = 64 << 20;

    private long _bytes;
    private long _unpublishedBytes;

    // Beside the records that follow: who reads them waits for none of it.
    private Task _flush = Task.CompletedTask;

    /// <summary>The last record that was applied, visible or not.</summary>
    public long AppliedIndex { get; private set; } = replica.State.AppliedIndex;

    public Replica Replica => replica;

    /// <summary>The leader that wrote that record.</summary>
    public ulong LeaderId { get; private set; } = replica.State.LeaderId;

    public void Apply(long index, ReadOnlySpan<byte> record) => Apply(index, LogRecord.Decode(record), record.Length);

    internal void Apply(long index, LogRecord decoded, int encodedBytes)
    {
        replica.Apply(index, decoded);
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
            // A crash has more to replay, until there is room, or nobody goes on.
        }
    }

    /// <summary>Makes visible what is not yet.</summary>
    public void Publish()
    {
        if (replica.HasUnpublished)
        {
            replica.Publish();
        }

        _unpublishedBytes = 0;
    }
}
