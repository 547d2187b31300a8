using Granary.Hosting.NamedStores.Routing;
using Granary.Protos.Admin;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;

namespace Granary.Hosting.NamedStores.Administration;

/// <summary>The catalog, with what the members report about their replicas, ports and resources.</summary>
/// <param name="reports">By member. One that does not respond has none.</param>
internal sealed class ClusterSurvey(ClusterState state, Dictionary<ulong, HostReport> reports)
{
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(1);

    private readonly ILookup<ulong, ReplicaReport> _replicas =
        reports.Values.SelectMany(static host => host.Replicas).ToLookup(static replica => replica.Id);

    public ClusterState State => state;

    private IEnumerable<MemberRow> Hosts => state.Members.Where(static row => !row.IsWitness).OrderBy(NameOf, StringComparer.Ordinal);

    /// <param name="port">A port that the members should try; 0 for none.</param>
    public static async Task<ClusterSurvey> Take(StoreCatalog catalog, int port, CancellationToken cancellationToken)
    {
        // Without a leader, the local copy is the best that there is.
        await ((Task)catalog.Read(LeaderTimeout)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var state = catalog.State;
        var request = new HostRequest { Port = port };
        var responses = await Task.WhenAll(state.Members.Where(static row => row.Hosting is not null)
            .Select(async row => (row.Id, Report: await catalog.ReportOf(row.Id, request, cancellationToken))));
        var reports = responses.Where(static one => one.Report is not null).ToDictionary(static one => one.Id, static one => one.Report!);
        return new ClusterSurvey(state, reports);
    }

    /// <summary>The name of a member, or its ID if it has none or was removed; empty for 0.</summary>
    public static string NameOf(ClusterState state, ulong id) => id == 0 ? "" : NameOf(state.Find(id) ?? new MemberRow { Id = id });

    public ReplicaReport? ReportOf(ReplicaRow replica) => _replicas[replica.Id].FirstOrDefault();

    public void ApplyTo(StorePlacement placement)
    {
        placement.IsOpen = replica => ReportOf(replica) is { IsOpen: true };
        placement.Shortages = reports.Where(static host => host.Value.Shortage.Length > 0)
            .ToDictionary(static host => host.Key, static host => host.Value.Shortage);
    }

    public IEnumerable<string> ErrorsOfPort(int port) =>
        from host in Hosts
        let error = reports.GetValueOrDefault(host.Id)?.PortErrors.GetValueOrDefault(port)
        where error is not null
        select $"{NameOf(host)}: {error}";

    /// <summary>Checks the port that the members have tried.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">A member cannot listen on it.</exception>
    public void RequireFree(int port)
    {
        // Elsewhere, several members may advertise the URL of one load balancer.
        var shared = Hosts.SelectMany(host => StoreUrls.OfPort(host, port).Select(url => (Host: NameOf(host), Url: url)))
            .Where(static one => Uri.TryCreate(one.Url, UriKind.Absolute, out var url) && url.IsLoopback)
            .GroupBy(static one => one.Url, static one => one.Host).FirstOrDefault(static hosts => hosts.Count() > 1);
        if (shared is not null)
        {
            throw CatalogErrors.Refused(
                $"the members {string.Join(", ", shared)} would all have {shared.Key}: start each with its own --store-port-offset");
        }

        if (ErrorsOfPort(port).FirstOrDefault() is { } error)
        {
            throw CatalogErrors.Refused($"member {error}. Choose another port");
        }
    }

    public IEnumerable<StoreMember> Members() => Hosts.Select(host => new StoreMember
    {
        Name = NameOf(host),
        Id = host.Id,
        Responds = reports.ContainsKey(host.Id),
        Drained = host.IsDrained,
        Replicas = state.LiveStores().Count(store => store.ReplicaOn(host.Id) is not null),
        Leaders = reports.GetValueOrDefault(host.Id)?.Replicas.Count(static replica => replica.IsLeader) ?? 0,
        MaxReplicas = host.Hosting?.MaxStores ?? 0,
    });

    public StoreStatus StatusOf(StoreRow store)
    {
        var status = new StoreStatus { Name = store.Name, Id = store.Id, Settings = StoreRowSettings.Of(store) };
        status.Replicas.Add(store.Replicas.Select(StatusOf).OrderBy(static replica => replica.Member, StringComparer.Ordinal));
        if (store.IsDeleted())
        {
            status.State = StoreStatus.Types.State.Deleted;
            status.PurgeTime = UnixSeconds(store.PurgeAt);
            return status;
        }

        var newest = store.Replicas.Select(ReportOf).MaxBy(static report => (report?.IsLeader, report?.Revision));
        var leader = newest is { IsLeader: true } ? store.Find(newest.Id)!.Host : 0;
        var hosts = Hosts.OrderBy(host => store.PlannedOn(host.Id) is null);
        status.Endpoints.Add(hosts.SelectMany(host => StoreUrls.At(host, store)).Distinct());
        status.Leader = NameOf(state, leader);
        status.PreferredLeader = NameOf(state, store.LeaderHost);
        status.Revision = newest?.Revision ?? 0;
        status.SizeBytes = newest?.SizeBytes ?? 0;
        status.Errors.Add(ErrorsOfPort(store.Port));
        status.Errors.Add(newest?.Alarms.Select(static alarm => $"the alarm {alarm} is active") ?? []);
        status.State = StateOf(store, status);
        return status;
    }

    public static long UnixSeconds(long ticks) => new DateTimeOffset(ticks, TimeSpan.Zero).ToUnixTimeSeconds();

    private static string NameOf(MemberRow row) => row.Name.Length > 0 ? row.Name : $"{row.Id:x}";

    private static StoreStatus.Types.State StateOf(StoreRow store, StoreStatus status)
    {
        if (!store.IsReady)
        {
            return StoreStatus.Types.State.Creating;
        }

        if (status.Leader.Length == 0 || store.IsForced)
        {
            return StoreStatus.Types.State.Unavailable;
        }

        var hasFailedReplica = status.Replicas.Any(static replica => replica
            is { Phase: StoreReplica.Types.Phase.Serving, Open: false } or { Phase: StoreReplica.Types.Phase.Joining, Error.Length: > 0 });
        if (hasFailedReplica || status.Errors.Count > 0)
        {
            return StoreStatus.Types.State.Degraded;
        }

        return store.IsMoving() ? StoreStatus.Types.State.Moving : StoreStatus.Types.State.Ready;
    }

    private StoreReplica StatusOf(ReplicaRow replica)
    {
        var report = ReportOf(replica) ?? new ReplicaReport();
        var absence = state.Find(replica.Host) is null ? "the member has been removed" : "the member does not respond";
        return new StoreReplica
        {
            Member = NameOf(state, replica.Host),
            Phase = replica.Phase switch
            {
                ReplicaPhase.Joining => StoreReplica.Types.Phase.Joining,
                ReplicaPhase.Serving => StoreReplica.Types.Phase.Serving,
                _ => StoreReplica.Types.Phase.Leaving,
            },
            Open = report.IsOpen,
            Revision = report.Revision,
            ReceivedBytes = report.ReceivedBytes,
            Error = reports.ContainsKey(replica.Host) ? report.Error : absence,
        };
    }
}
