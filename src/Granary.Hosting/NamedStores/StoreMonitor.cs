using Granary.Mvcc.Errors;
using Granary.Platform;
using Granary.Protos.Admin;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Roles;

namespace Granary.Hosting.NamedStores;

/// <summary>Assesses all stores regularly, for this member's metrics. On the default store's leader, it also starts the repairs.</summary>
internal sealed partial class StoreMonitor(StoreEnvironment environment, ILogger logger)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(5);

    // After a change of the catalog, and on the leader while a repair may become possible.
    private static readonly TimeSpan ShortInterval = TimeSpan.FromSeconds(0.9);

    private readonly LastSeen _assessed = new();
    private readonly MessageThrottle _failures = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly StoreTrustCheck _trust = new(environment, logger);
    private volatile StoreHealth[] _stores = [];
    private Dictionary<ulong, string?> _logged = [];
    private HashSet<string> _warnings = [];
    private long _assessedSequence;

    /// <summary>The live stores at the last survey.</summary>
    public IReadOnlyList<StoreHealth> Stores => _stores;

    public Task Running { get; private set; } = Task.CompletedTask;

    private StoreCatalog Catalog => environment.Catalog;

    /// <summary>Returns whether the caller should call again soon.</summary>
    public bool StartIfDue(CancellationToken stopping)
    {
        var state = Catalog.State;
        var hasWork = !Running.IsCompleted || _stores.Length > 0 || state.LiveStores().Any();
        var isUrgent = state.Sequence != _assessedSequence || (Catalog.IsLeader && _stores.Any(IsUnsettled));
        if (hasWork && Running.IsCompleted && !_assessed.IsWithin(isUrgent ? ShortInterval : Interval))
        {
            _assessedSequence = state.Sequence;
            _assessed.Mark();
            Running = Task.Run(() => Run(stopping), CancellationToken.None);
        }

        return hasWork;
    }

    private static bool IsUnsettled(StoreHealth health) =>
        health.Condition.Reason is not (StoreCondition.Types.Reason.None or StoreCondition.Types.Reason.MissingReplicas);

    private async Task Run(CancellationToken stopping)
    {
        try
        {
            _trust.Run(Catalog.State.LiveStores());
            var observed = await Catalog.Survey(port: 0, stopping);
            _stores = [.. StoreHealth.Assess(Catalog.State, observed).Values];
            LogQuotaWarnings(observed);
            if (Catalog.IsLeader)
            {
                await Repair(observed, stopping);
            }
        }
        catch (Exception exception)
        {
            if (!stopping.IsCancellationRequested && _failures.TryPass())
            {
                Log.Failed(logger, exception is EngineUnavailableException or EtcdException ? null : exception, exception.Message);
            }
        }
    }

    private async Task Repair(MemberObservations observed, CancellationToken stopping)
    {
        if (_stores.Any(static health => health.Repair is { Moves.Count: > 0 }))
        {
            // It decides again on the current catalog, and logs before the commit, whose outcome may stay unknown.
            await Catalog.Change(observed, edit => LogDecisions(edit.Repair()), stopping);
        }
        else
        {
            LogDecisions(_stores);
        }
    }

    // Each member warns of its own disk and replicas, once for as long as a warning holds.
    private void LogQuotaWarnings(MemberObservations observed)
    {
        var state = Catalog.State;
        HashSet<string> warnings = [];
        if (QuotaWarnings.OfMember(state, Catalog.Host, observed.ReportOf(Catalog.Host)) is { } ofMember)
        {
            warnings.Add($"this member: {ofMember}");
        }

        foreach (var store in state.LiveStores())
        {
            if (store.ReplicaOn(Catalog.Host) is { } replica && QuotaWarnings.OfStore(store, observed.ReportOf(replica)) is { } ofStore)
            {
                warnings.Add($"store {store.Name}: {ofStore}");
            }
        }

        foreach (var warning in warnings.Except(_warnings))
        {
            Log.AtRisk(logger, warning);
        }

        _warnings = warnings;
    }

    private void LogDecisions(ICollection<StoreHealth> stores)
    {
        var decisions = new Dictionary<ulong, string?>();
        foreach (var (store, state, condition, repair) in stores)
        {
            var needsOperator = state == StoreStatus.Types.State.Unavailable && condition.Blocked;
            var decision = decisions[store.Id] = needsOperator ? condition.NextStep : repair?.Text;
            if (decision is not null && decision != _logged.GetValueOrDefault(store.Id))
            {
                Log.Decided(logger, needsOperator ? LogLevel.Warning : LogLevel.Information, store.Name, condition.Detail, decision);
            }
        }

        _logged = decisions;
    }

    private static partial class Log
    {
        [LoggerMessage(EventId = 1, Message = "store {Store}: {Condition}; {Decision}")]
        public static partial void Decided(ILogger logger, LogLevel level, string store, string condition, string decision);

        [LoggerMessage(2, LogLevel.Warning, "Cannot check or repair the named stores; retrying: {Reason}")]
        public static partial void Failed(ILogger logger, Exception? exception, string reason);

        [LoggerMessage(3, LogLevel.Warning, "{Warning}")]
        public static partial void AtRisk(ILogger logger, string warning);
    }
}
