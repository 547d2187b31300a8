using System.Buffers;
using System.Diagnostics;
using Granary.Log;
using Granary.Mvcc;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Platform;
using Granary.Storage.Binary;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Commits;

/// <summary>
/// Commits the pending records as one group: sequences and writes them, flushes once, applies them to the replica and responds. Nothing is
/// acknowledged or visible before it is durable. A pipelined log may have several groups in flight. Only one thread uses it.
/// </summary>
internal sealed partial class GroupCommit
{
    // A batch that relies on its revisions can commit only if no group is in flight while it is evaluated.
    private const int SerialGroupsAfterConflict = 4;

    private readonly TimeSpan _slowThreshold;
    private readonly MessageThrottle _slowThrottle;
    private readonly Func<int> _clusterVersion;
    private readonly ILogger _logger;
    private readonly IRecordLog _records;
    private readonly Replica _replica;
    private readonly ReplicaFlush _replicaFlush;
    private readonly LogCapacity _space;
    private readonly CommitLogMetrics _metrics;
    private readonly ApplyProgress _applies;
    private readonly ByteWriter _encoded = new();
    private readonly Sequencer _sequencer;
    private readonly Queue<Group> _inFlight = new();
    private long _lastStart;
    private volatile int _serialGroups;

    /// <summary>Takes over a log whose records have all been applied to the replica, and starts a new term in it.</summary>
    public GroupCommit(IRecordLog records, Replica replica, ReplicaFlush replicaFlush, LogCapacity space, CommitLogOptions options, ILogger logger)
    {
        _slowThreshold = options.SlowThreshold;
        _slowThrottle = new MessageThrottle(options.Time);
        _clusterVersion = options.ClusterVersion;
        _logger = logger;
        _records = records;
        _replica = replica;
        _replicaFlush = replicaFlush;
        _space = space;
        _metrics = options.Metrics;
        _applies = options.Applies;
        BeginTerm(options);
        _sequencer = new Sequencer(replica.State, replica.Quotas, options.MaxFences);
    }

    public bool IsFenced(WriteOrigin origin) => _sequencer.IsFenced(origin.Process, origin.Sequence);

    public bool IsIdle => _inFlight.Count == 0;

    /// <summary>The time between the starts of two groups; null while they do not overlap. Any thread may ask.</summary>
    public TimeSpan? PipelineInterval => _serialGroups > 0 ? null : _records.PipelineInterval;

    /// <summary>The time until the next group may start; infinite if a group in flight must complete first.</summary>
    public TimeSpan StartDelay
    {
        get
        {
            if (IsIdle)
            {
                return TimeSpan.Zero;
            }

            if (PipelineInterval is not { } interval)
            {
                return Timeout.InfiniteTimeSpan;
            }

            // The log's thread waits in whole milliseconds.
            var left = interval - Stopwatch.GetElapsedTime(_lastStart);
            return TimeSpan.FromMilliseconds(Math.Max(0, Math.Round(left.TotalMilliseconds)));
        }
    }

    /// <summary>Sequences and writes a group, and starts its flush. Returns a task that completes when the group is durable.</summary>
    /// <exception cref="LogFailedException">It is unknown which records of the group are durable.</exception>
    public Task Start(List<PendingRecord> records)
    {
        if (IsIdle)
        {
            _space.OnIdle();
        }

        var group = new Group(records, CommitSpan.Start(records), Stopwatch.GetTimestamp());
        _lastStart = group.StartedAt;
        _inFlight.Enqueue(group);
        (group.Commits, group.Bytes) = Write(records);
        var needsGap = records.Exists(static one => one is PendingBatch { Record: null, Batch.Evaluation.ReliesOnFirstRevision: true });
        _serialGroups = needsGap ? SerialGroupsAfterConflict : Math.Max(0, _serialGroups - 1);
        if (group.Bytes > 0)
        {
            group.WrittenAt = Stopwatch.GetTimestamp();
            group.Span?.SetTag("granary.revision", _sequencer.LastRevision);
            group.Durable = group.Span is null ? _records.BeginFlush() : _records.BeginTracedFlush(group.Span);
        }

        return group.Durable;
    }

    /// <summary>Applies the durable groups in order, and completes their pending records.</summary>
    /// <exception cref="LogFailedException">It is unknown which records of the groups in flight are durable.</exception>
    public void Complete(FullStoreRetry retry)
    {
        while (_inFlight.TryPeek(out var group) && group.Durable.IsCompleted)
        {
            group.Durable.GetAwaiter().GetResult();
            if (group.Bytes > 0)
            {
                Publish(group, retry);
            }

            group.Records.ForEach(static pending => pending.Commit());
            RemoveOldest();
            if (_replicaFlush.IsDue || _space.Disk != DiskCapacity.Writes)
            {
                _replicaFlush.Begin();
            }
        }

        // The span of a group in flight must not become the parent of other work on this thread.
        Activity.Current = null;
    }

    /// <summary>Forgets the groups in flight, and returns their records.</summary>
    public List<PendingRecord> Abandon()
    {
        List<PendingRecord> records = [.. _inFlight.SelectMany(static group => group.Records)];
        while (!IsIdle)
        {
            RemoveOldest();
        }

        return records;
    }

    private void RemoveOldest()
    {
        var group = _inFlight.Dequeue();
        group.Span?.Dispose();
        _metrics.Pending.Add(-group.Records.Count);
    }

    private void Publish(Group group, FullStoreRetry retry)
    {
        var flushed = Stopwatch.GetTimestamp();
        if (!_records.MeasuresFlushes)
        {
            var write = Stopwatch.GetElapsedTime(group.StartedAt, group.WrittenAt);
            _metrics.RecordFlush(write, Stopwatch.GetElapsedTime(group.WrittenAt, flushed), group.Bytes);
        }

        _metrics.GroupCommits.Record(group.Commits);
        _space.ClearNoSpace();

        Activity.Current = group.Span;
        _applies.Begin();
        Apply(group.Records, retry, group.Span);
        _applies.End();
        var took = Stopwatch.GetElapsedTime(group.StartedAt);
        var isSlow = took > _slowThreshold;
        _metrics.RecordApply(Stopwatch.GetElapsedTime(flushed), isSlow);
        if (isSlow && _slowThrottle.TryPass(out var suppressed))
        {
            var durable = Stopwatch.GetElapsedTime(group.StartedAt, flushed).TotalMilliseconds;
            LogSlow(_logger, group.Records.Count, took.TotalMilliseconds, durable, _slowThreshold.TotalMilliseconds, suppressed);
        }
    }

    private void BeginTerm(CommitLogOptions options)
    {
        var state = _replica.State;
        var clusterId = state.ClusterId != 0 ? state.ClusterId : options.InitialClusterId;
        var term = new TermRecord(
            options.Leadership?.Term ?? state.Term + 1,
            options.Leadership?.LeaderId ?? RandomId.New(),
            clusterId != 0 ? clusterId : RandomId.New(),
            options.Leadership?.MemberId ?? (state.MemberId != 0 ? state.MemberId : RandomId.New()),
            state.Ranges ?? options.InitialRanges);
        Encode(term);
        var index = AppendEncoded();
        _records.Flush();
        _applies.Begin();
        _replica.Apply(index.Value, term);
        _replica.Publish();

        // A term must not start on a store that cannot accept writes.
        _replica.Store.CatchUp();
        _applies.End();
        _records.MarkPublished();
        if (state.ClusterId == 0)
        {
            // From now on the store records that a log existed, so the loss of that log is detected.
            _replica.Flush();
        }
    }

    /// <summary>Writes the records that the sequencer accepts, and rejects the others.</summary>
    /// <returns>The number of commits and the size of the records in bytes.</returns>
    private (int Commits, long Bytes) Write(List<PendingRecord> group)
    {
        var commits = 0;
        var bytes = 0L;
        var version = _clusterVersion();
        foreach (var pending in group)
        {
            if (_sequencer.Sequence(pending, new TermNumber(_replica.State.Term), _space.CapacityFor(pending)) is { } record)
            {
                var logged = pending.Origins is { } origins ? new OriginsRecord(origins, record) : record;
                Encode(logged);
                if (_encoded.Written.Length > _records.MaxRecordBytes || record.MinClusterVersion > version)
                {
                    pending.Fail(new EtcdException(record.MinClusterVersion > version ? EtcdError.NotCapable : EtcdError.RequestTooLarge));
                    continue;
                }

                try
                {
                    pending.Index = AppendEncoded();
                }
                catch (LogFullException exception)
                {
                    _space.RecordNoSpace(exception);
                    pending.Fail(new EtcdException(EtcdError.NoSpace));
                    continue;
                }

                pending.Record = logged;
                bytes += _encoded.Written.Length;
                commits += _sequencer.Advance(pending, record, pending.Index);
            }
        }

        return (commits, bytes);
    }

    private void Apply(List<PendingRecord> group, FullStoreRetry retry, Activity? span)
    {
        using (span is null ? null : CommitLogMetrics.Source.StartActivity("apply"))
        {
            foreach (var pending in group)
            {
                if (pending.Record is { } record)
                {
                    _replica.Apply(pending.Index.Value, record, retry);
                    _sequencer.OnApplied(pending);
                }
            }

            _replica.Publish(retry, span?.Context ?? default);
        }

        _records.MarkPublished();
    }

    private void Encode(LogRecord record)
    {
        _encoded.Clear();
        record.Encode(_encoded);
    }

    private RecordIndex AppendEncoded()
    {
        _records.BeginRecord(_encoded.Written.Length).Write(_encoded.Written);
        _replicaFlush.AddBytes(_encoded.Written.Length);
        return new RecordIndex(_records.EndRecord());
    }

    [LoggerMessage(
        5, LogLevel.Warning, "apply request took too long: {Count} records took {Milliseconds:0.###} ms, {Durable:0.###} ms of it to become durable, expected at most {Expected:0.###} ms{Suppressed}")]
    private static partial void LogSlow(ILogger logger, int count, double milliseconds, double durable, double expected, string suppressed);

    private sealed record Group(List<PendingRecord> Records, Activity? Span, long StartedAt)
    {
        public int Commits { get; set; }

        /// <summary>0 if the sequencer accepted no record. The outcomes may still depend on the groups before.</summary>
        public long Bytes { get; set; }

        public long WrittenAt { get; set; }

        public Task Durable { get; set; } = Task.CompletedTask;
    }
}
