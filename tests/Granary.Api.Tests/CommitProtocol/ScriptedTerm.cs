using System.Buffers;
using Granary.Log;
using Granary.Mvcc.Errors;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>One leader's end of the <see cref="ScriptedLog"/>. A flush commits in one step, and is acknowledged in a later one.</summary>
internal sealed class ScriptedTerm(Scheduler scheduler, ScriptedLog log, long number, SimulatedMember leader) : IRecordLog
{
    private readonly ArrayBufferWriter<byte> _record = new();
    private readonly Queue<byte[]> _uncommitted = new();
    private long _lastIndex = log.CommittedIndex;

    public long Number => number;

    public SimulatedMember Leader => leader;

    /// <summary>Whether the term can commit no more records. Its leader may not have noticed.</summary>
    public bool IsDeposed { get; private set; }

    /// <summary>The last record that this term has committed.</summary>
    public long CommittedIndex { get; private set; } = log.CommittedIndex;

    public int MaxRecordBytes => int.MaxValue;

    /// <summary>Ends the term. A random part of its uncommitted records survives, and the rest is dropped.</summary>
    /// <returns>The number of dropped records.</returns>
    public int Depose()
    {
        CommitThrough(CommittedIndex + scheduler.Next(_uncommitted.Count + 1));
        IsDeposed = true;
        scheduler.Trace?.Add($"term {number} is deposed, and loses {_uncommitted.Count} records");
        return _uncommitted.Count;
    }

    // It completes immediately, because the batch committer would continue on the thread pool after a wait.
    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) =>
        IsDeposed ? ValueTask.FromException(new EtcdException(EtcdError.LeaderChanged)) : ValueTask.CompletedTask;

    public bool HasSpaceFor(int maxBytes) => true;

    public IBufferWriter<byte> BeginRecord(int maxBytes)
    {
        _record.ResetWrittenCount();
        return _record;
    }

    public long EndRecord()
    {
        _uncommitted.Enqueue(_record.WrittenSpan.ToArray());
        return ++_lastIndex;
    }

    /// <summary>Commits immediately. Only the record that starts the term is flushed in this way.</summary>
    public void Flush() => CommitThrough(_lastIndex);

    /// <summary>Returns a task that never completes if the term is deposed first.</summary>
    public Task BeginFlush()
    {
        var last = _lastIndex;
        var durable = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        scheduler.Add(Commit, delayPercent: 15);
        return durable.Task;

        void Commit()
        {
            if (!IsDeposed)
            {
                CommitThrough(last);
                scheduler.Add(durable.SetResult);
            }
        }
    }

    public void MarkPublished() => log.Publish(leader.Replica.State.AppliedIndex);

    public void Recycle(long throughIndex)
    {
    }

    public void Close()
    {
    }

    public void Dispose()
    {
    }

    private void CommitThrough(long index)
    {
        while (CommittedIndex < index)
        {
            CommittedIndex++;
            log.Commit(_uncommitted.Dequeue());
        }
    }
}
