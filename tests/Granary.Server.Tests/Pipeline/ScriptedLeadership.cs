using Granary.Hosting.Stores;
using Granary.Replication;
using Granary.Replication.Roles;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Pipeline;

/// <summary>The leadership of a single server, in which a test can inject the conditions of a cluster.</summary>
internal sealed class ScriptedLeadership(ILeadership real) : ILeadership
{
    public bool IsLearner { get; set; }

    public bool HasFailed => real.HasFailed;

    public bool LogsOrigins { get; set; }

    public bool IsLeaderAlive { get; set; } = true;

    /// <summary>Whether writes are forwarded, as on a follower. The leader's grains are still on this silo.</summary>
    public bool IsFollower { get; set; }

    /// <summary>Runs when a write looks for the leader.</summary>
    public Func<CancellationToken, Task> BeforeWrite { get; set; } = static _ => Task.CompletedTask;

    public ulong MemberId => real.MemberId;

    public Leader Leader => real.Leader;

    /// <summary>Replaces the leadership of a starting server's store, and returns that store.</summary>
    public static StoreHost AddTo(ISiloBuilder silo)
    {
        var store = (StoreHost)silo.Services.Single(static service => service.ServiceType == typeof(StoreHost)).ImplementationInstance!;
        var scripted = new ScriptedLeadership(store.Storage!.Leadership);
        store.Registrations.AddSingleton<ILeadership>(scripted);
        silo.Services.AddSingleton<ILeadership>(scripted);
        return store;
    }

    public async ValueTask<Leader> WaitForLeader(CancellationToken cancellationToken)
    {
        await BeforeWrite(cancellationToken);
        return IsFollower ? Leader with { IsLocal = false } : Leader;
    }

    public void ReportUnreachable(Leader leader) => real.ReportUnreachable(leader);

    public Task Changed(Leader seen, CancellationToken cancellationToken) => real.Changed(seen, cancellationToken);

    public ValueTask WaitForApplied(RecordIndex index, CancellationToken cancellationToken) =>
        real.WaitForApplied(index, cancellationToken);

    public ValueTask WaitForRevision(StoreRevision revision, CancellationToken cancellationToken) =>
        real.WaitForRevision(revision, cancellationToken);
}
