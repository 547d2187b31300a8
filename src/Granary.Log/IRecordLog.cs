using System.Buffers;
using System.Diagnostics;

namespace Granary.Log;

/// <summary>Keeps records in the order in which they were appended. One thread appends and flushes.</summary>
public interface IRecordLog : IDisposable
{
    /// <summary>The size in bytes of the largest record that the log accepts.</summary>
    int MaxRecordBytes { get; }

    /// <summary>Canceled when another process may append. This instance is then unusable.</summary>
    CancellationToken TermEnded => CancellationToken.None;

    /// <summary>Whether a quorum, or the database, has responded to this leader within the election timeout.</summary>
    bool IsLeading => true;

    /// <summary>Whether the log reports the metrics of its disk writes itself, so that its writer must not.</summary>
    bool MeasuresFlushes => false;

    /// <summary>
    /// How long after <see cref="BeginFlush"/> the next flush should start; null if flushes should not overlap. Any thread may ask.
    /// </summary>
    TimeSpan? PipelineInterval => null;

    /// <summary>
    /// Confirms leadership: returns once it is certain that only this process appended until after the call started. A subsequent read of its
    /// own state is then at least as recent as any response sent before the call.
    /// </summary>
    /// <remarks>It throws <c>EtcdException</c> if another process is the leader, or if leadership could not be confirmed in time.</remarks>
    ValueTask ConfirmLeadership(CancellationToken cancellationToken) => default;

    /// <summary>Whether there is currently space for a record of this size.</summary>
    bool HasSpaceFor(int maxBytes);

    /// <summary>Starts a record after the last one.</summary>
    /// <exception cref="LogFullException">There is no space. Nothing was staged, and later records may fit again.</exception>
    IBufferWriter<byte> BeginRecord(int maxBytes);

    /// <summary>Completes the record; it is durable after the next <see cref="Flush"/>.</summary>
    /// <returns>Its index.</returns>
    long EndRecord();

    /// <summary>Makes all completed records durable.</summary>
    /// <exception cref="LogFailedException">A permanent failure: the records may or may not be durable, and nothing more can be
    /// appended.</exception>
    void Flush();

    /// <summary>Starts a <see cref="Flush"/>. Further records may be appended and flushed before it completes.</summary>
    Task BeginFlush()
    {
        Flush();
        return Task.CompletedTask;
    }

    /// <summary>
    /// Does what <see cref="BeginFlush"/> does, and records its stages as children of a span. The default suits a flush that blocks.
    /// </summary>
    Task BeginTracedFlush(Activity commit)
    {
        using var span = commit.Source.StartActivity("flush", ActivityKind.Internal, commit.Context);
        return BeginFlush();
    }

    /// <summary>Reports that the records of one more flush are visible in this process, so that other members may publish them.</summary>
    void MarkPublished()
    {
    }

    /// <summary>Reports that the records up to this index will never be read again. Any thread may call it.</summary>
    void Recycle(long throughIndex);

    /// <summary>Prepares the records so far to leave no trace in the log's files once they are recycled. Any thread may call it.</summary>
    /// <returns>The last of these records; 0 if the log has no files.</returns>
    /// <exception cref="IOException">There is no disk space for that.</exception>
    Task<long> BeginErasure() => Task.FromResult(0L);

    /// <summary>Whether the log has released the records up to an index. Any thread may ask.</summary>
    bool HasRecycled(long throughIndex) => true;

    /// <summary>Closes the log cleanly.</summary>
    void Close();
}
