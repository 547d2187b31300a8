using System.Net;
using Granary.Api;
using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Api.Routing.Writes;
using Granary.Grains.Replication;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>One member: its replica, its roles as follower and leader, and the loop that makes its clients' writes.</summary>
internal sealed class SimulatedMember : IDisposable
{
    /// <summary>The interval at which a write polls the replica for its outcome.</summary>
    public static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly Scheduler _scheduler;
    private readonly Scenario _scenario;
    private readonly ScriptedLog _log;
    private readonly PreemptedStore _store;
    private readonly SteppedCommitLog _commits;
    private readonly Follower _follower;
    private readonly PhysicalCompaction _compaction;
    private bool _isApplyScheduled;
    private bool _missesHeartbeats;

    public SimulatedMember(ulong id, Scheduler scheduler, Scenario scenario, ScriptedLog log, ScriptedNetwork network, ApiOptions options)
    {
        _scheduler = scheduler;
        _scenario = scenario;
        _log = log;
        Id = id;
        EndPoint = new IPEndPoint(IPAddress.Loopback, (int)id);
        Silo = $"127.0.0.1:{id}@1";
        _store = new PreemptedStore(Preempt);
        Replica = new Replica(_store);
        _compaction = new PhysicalCompaction(Replica, eventsPerStep: int.MaxValue);
        _commits = new SteppedCommitLog(scheduler, Replica, _store, scenario);
        _follower = new Follower(Replica, NullLogger.Instance, CancellationToken.None);
        _follower.Begin();
        Grains = new LeaderGrains(scheduler, Replica, _commits);
        Roles = new ScriptedRoles(scheduler, id, Replica, onUnreachable: ScheduleHeartbeat);
        Connection = new LeaderConnection { Time = scheduler.Time, Cancel = static broken => broken.Cancel() };
        Deadlines = new RequestDeadlines(options);
        Calls = new LeaderCalls(Roles, Connection, Deadlines, options);
        Writes = new ExactlyOnceWrites(Roles, Connection, Calls, Replica, fence: (leader, caller) => network.Fence(this, leader, caller));
    }

    public ulong Id { get; }

    /// <summary>Names the member's silo. Nothing listens on it.</summary>
    public IPEndPoint EndPoint { get; }

    public string Silo { get; }

    public Replica Replica { get; }

    public LeaderGrains Grains { get; }

    public ScriptedRoles Roles { get; }

    public LeaderConnection Connection { get; }

    public RequestDeadlines Deadlines { get; }

    public LeaderCalls Calls { get; }

    public ExactlyOnceWrites Writes { get; }

    /// <inheritdoc cref="SteppedCommitLog.Leading"/>
    public ScriptedTerm? Leading => _commits.Leading;

    /// <summary>Applies the whole log, and starts the next term.</summary>
    public void Lead()
    {
        StepDownIfDeposed();
        ApplyThrough(_log.CommittedIndex);
        _follower.End();
        var term = _log.BeginTerm(this);
        _scheduler.Trace?.Add($"member {Id} is the leader of term {term.Number}");
        _commits.Open(term);
        Roles.OnHeartbeat(term);
    }

    /// <summary>Lets the member learn the state of the latest term in a later step.</summary>
    public void ScheduleHeartbeat() => _scheduler.Add(OnHeartbeat, delayPercent: 25);

    /// <summary>Keeps the member from learning of a new term for many steps.</summary>
    public void MissHeartbeats()
    {
        _missesHeartbeats = true;
        _scheduler.Add(Reconnect, delayPercent: 100);

        void Reconnect()
        {
            _missesHeartbeats = false;
            ScheduleHeartbeat();
        }
    }

    public void ScheduleApply()
    {
        if (!_isApplyScheduled && Leading is null && Replica.State.AppliedIndex < _log.PublishedIndex)
        {
            _isApplyScheduled = true;
            _scheduler.Add(ApplySome, _scenario.LagPercent);
        }
    }

    /// <summary>Replaces a follower's replica with the state of a member that has applied more.</summary>
    public void InstallSnapshot(SimulatedMember source)
    {
        using var view = source.Replica.View();
        _scheduler.Trace?.Add($"member {Id} installs a snapshot at index {view.State.AppliedIndex}");
        _store.RunPreemptibly(() => _follower.Replace(store => Copy(view.Snapshot, store)));
        Roles.NotifyChanged();
    }

    /// <summary>Deletes the versions that a compaction has made unreadable. Only a view from before it still has them.</summary>
    public void RemoveCompactedHistory()
    {
        if (!_compaction.IsDone)
        {
            _compaction.Step();
        }
    }

    public void Dispose()
    {
        Grains.Dispose();
        Roles.Dispose();
        Replica.Dispose();
        _store.Dispose();
    }

    private static void Copy(IStoreSnapshot source, IStore target)
    {
        using var old = target.Snapshot();
        using var batch = target.CreateBatch();
        foreach (var family in Enum.GetValues<Family>())
        {
            using var removed = old.ScanOnce(family);
            while (removed.MoveNext())
            {
                batch.Delete(family, removed.Key);
            }

            using var added = source.ScanOnce(family);
            while (added.MoveNext())
            {
                batch.Put(family, added.Key, added.Value);
            }
        }

        target.Write(batch);
    }

    private void OnHeartbeat()
    {
        if (_missesHeartbeats)
        {
            return;
        }

        StepDownIfDeposed();
        if (_log.Term is { IsDeposed: false } term)
        {
            Roles.OnHeartbeat(term);
        }
        else
        {
            _scheduler.Trace?.Add($"member {Id} has no leader");
            Roles.IsLeaderAlive = false;
        }
    }

    private void StepDownIfDeposed()
    {
        if (Leading is { IsDeposed: true })
        {
            _scheduler.Trace?.Add($"member {Id} steps down");
            _commits.Close();
            Roles.EndTerm();
            _follower.Begin();
            ScheduleApply();
        }
    }

    private void ApplySome()
    {
        _isApplyScheduled = false;
        var applied = Replica.State.AppliedIndex;
        if (Leading is null && applied < _log.PublishedIndex)
        {
            ApplyThrough(_scheduler.Injects(percent: 30) ? applied + 1 : _log.PublishedIndex);
            ScheduleApply();
        }
    }

    private void ApplyThrough(long last)
    {
        _scheduler.Trace?.Add($"member {Id} applies through index {last}");
        _store.RunPreemptibly(() => _follower.Read((applied, _, apply) =>
        {
            for (var index = applied + 1; index <= last; index++)
            {
                apply(index, _log[index]);
            }
        }));
        Roles.NotifyChanged();
    }

    private void Preempt()
    {
        if (_scheduler.Injects(percent: 10))
        {
            _scheduler.Trace?.Add($"member {Id} is preempted while it publishes");
            _scheduler.Advance(PollInterval);
        }
    }
}
