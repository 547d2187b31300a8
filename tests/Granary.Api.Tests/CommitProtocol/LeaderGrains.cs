using Google.Protobuf;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.Batches;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>The grains on one member, without a silo: the real keyspace grain, and a real batch committer per range and term.</summary>
/// <remarks>The grains of a term outlive it, and then append to the log of whichever term the member is in.</remarks>
internal sealed class LeaderGrains : IDisposable
{
    private static readonly KeyRangeMetrics Metrics = new(NullMeterFactory.Instance);

    private readonly Scheduler _scheduler;
    private readonly Replica _replica;
    private readonly ICommitLog _log;
    private readonly KeyRangeOptions _options;
    private readonly CompactionWorker _compaction;
    private readonly KeyspaceGrain _keyspace;
    private readonly ForwardedWrites _forwarded = new();
    private readonly Dictionary<(long Term, RangeId Range), RangeQueue> _ranges = [];

    public LeaderGrains(Scheduler scheduler, Replica replica, ICommitLog log)
    {
        _scheduler = scheduler;
        _replica = replica;
        _log = log;
        _options = new KeyRangeOptions { Time = scheduler.Time };
        _compaction = new CompactionWorker(replica, _options, scheduler.Time, NullLogger<CompactionWorker>.Instance);

        // Only writes across ranges need latches.
        _keyspace = new KeyspaceGrain(replica, log, latches: null!, _forwarded, _compaction, _options, Metrics, grains: null!);
    }

    public ValueTask<long> Fence(Caller caller) => _keyspace.Fence(caller);

    public async ValueTask<IMessage> Write(long term, ClientCall call, Caller caller)
    {
        // Once a term is over, a call may fail before it reaches its grain. Even a duplicate is then rejected, not recognized.
        var isOver = !_log.IsLeading || term < _log.Term;
        EtcdException.ThrowIf(isOver && _scheduler.Next(2) == 0 ? EtcdError.LeaderChanged : null);
        switch (call.Request)
        {
            case CompactionRequest compaction:
                return await _keyspace.Compact(compaction, caller, CancellationToken.None);
            case AlarmMember alarm:
                return Workload.IndexResponse(await _keyspace.SetAlarm(alarm, isUp: false, caller));
        }

        _forwarded.RejectDuplicate();
        await _log.Admit(call.Request, CancellationToken.None);
        using var write = new PendingWrite(call.Request, caller, sizeBytes: 0, grain: default, Metrics, CancellationToken.None);
        QueueOf(term, call.Range).Add(write);
        return await write.Completion;
    }

    public void Dispose() => _compaction.Dispose();

    private RangeQueue QueueOf(long term, RangeId range)
    {
        if (!_ranges.TryGetValue((term, range), out var queue))
        {
            var committer = new BatchCommitter(term, [range], _replica, _log, _options, Metrics);
            queue = new RangeQueue(_scheduler, committer);
            _ranges.Add((term, range), queue);
        }

        return queue;
    }

    /// <summary>Commits the queued writes of a range, one batch at a time.</summary>
    private sealed class RangeQueue(Scheduler scheduler, BatchCommitter committer)
    {
        private readonly List<PendingWrite> _queued = [];
        private Task _pump = Task.CompletedTask;

        public void Add(PendingWrite write)
        {
            _queued.Add(write);
            scheduler.Add(PumpIfIdle, delayPercent: 15);
        }

        private void PumpIfIdle()
        {
            if (_pump.IsCompleted)
            {
                _pump = Pump();
            }
        }

        private async Task Pump()
        {
            List<PendingWrite> batch = [];
            while (batch.Count + _queued.Count > 0)
            {
                batch.AddRange(_queued);
                _queued.Clear();
                var result = await committer.Commit(batch, isAlone: true);
                batch.RemoveRange(0, result.Count);
            }
        }
    }
}
