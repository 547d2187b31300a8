using Granary.Replication;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>What one member knows about the leader. It learns of each change in a step of its own, so it may be out of date.</summary>
/// <param name="onUnreachable">Called when the member needs another heartbeat.</param>
internal sealed class ScriptedRoles(Scheduler scheduler, ulong id, Replica replica, Action onUnreachable)
    : ILeadership, IDisposable
{
    private CancellationTokenSource _over = new();
    private TaskCompletionSource? _changed;

    public ulong MemberId => id;

    public bool LogsOrigins => true;

    public bool IsLearner => false;

    public bool HasFailed { get; set; }

    public Leader Leader { get; private set; } = new(0, 0, 0, "", IsLocal: false, CancellationToken.None);

    public bool IsLeaderAlive { get; set; }

    private Task NextChange => (_changed ??= new TaskCompletionSource()).Task;

    private bool CanServe => Leader.IsLocal || (IsLeaderAlive && replica.State.LeaderId == Leader.Id);

    /// <summary>Records a heartbeat of a term's leader, which may be this member.</summary>
    public void OnHeartbeat(ScriptedTerm term)
    {
        if (Leader.Term != term.Number)
        {
            scheduler.Trace?.Add($"member {id} learns of term {term.Number}");
            EndTerm();
            _over.Dispose();
            _over = new CancellationTokenSource();
            var isLocal = term.Leader.Id == id;
            Leader = new Leader(term.Number, (ulong)term.Number, term.Leader.Id, isLocal ? "" : term.Leader.Silo, isLocal, _over.Token);
        }

        IsLeaderAlive = true;
        NotifyChanged();
    }

    public void EndTerm()
    {
        IsLeaderAlive = false;
        Leader = Leader with { IsLocal = false };
        _over.Cancel();
        NotifyChanged();
    }

    public void NotifyChanged()
    {
        if (_changed is { } changed)
        {
            _changed = null;
            scheduler.Add(changed.SetResult);
        }
    }

    public async ValueTask<Leader> WaitForLeader(CancellationToken cancellationToken)
    {
        while (!CanServe)
        {
            await NextChange.WaitAsync(cancellationToken);
        }

        return Leader;
    }

    public void ReportUnreachable(Leader leader)
    {
        if (ReferenceEquals(leader, Leader) && !leader.IsLocal)
        {
            IsLeaderAlive = false;
            onUnreachable();
        }
    }

    public Task Changed(Leader seen, CancellationToken cancellationToken) =>
        ReferenceEquals(seen, Leader) ? NextChange : Task.CompletedTask;

    public ValueTask WaitForApplied(RecordIndex index, CancellationToken cancellationToken) => throw new NotSupportedException();

    public ValueTask WaitForRevision(StoreRevision revision, CancellationToken cancellationToken) => throw new NotSupportedException();

    public void Dispose() => _over.Dispose();
}
