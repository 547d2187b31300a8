using Granary.Hosting.NamedStores.Routing;
using Granary.Protos.Admin;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;

namespace Granary.Hosting.NamedStores.Administration;

/// <summary>The catalog, with what the members report about their replicas, ports and resources.</summary>
internal sealed class ClusterSurvey(ClusterState state, MemberObservations observed)
{
    private static readonly TimeSpan LeaderTimeout = TimeSpan.FromSeconds(1);

    public ClusterState State => state;

    public MemberObservations Observed => observed;

    private Dictionary<ulong, StoreHealth> Health => field ??= StoreHealth.Assess(state, observed);

    private IEnumerable<MemberRow> Hosts =>
        state.Members.Where(static row => !row.IsWitness).OrderBy(row => state.NameOf(row.Id), StringComparer.Ordinal);

    /// <param name="port">A port that the members should try; 0 for none.</param>
    public static async Task<ClusterSurvey> Take(StoreCatalog catalog, int port, CancellationToken cancellationToken)
    {
        // Without a leader, the local copy is the best that there is.
        await ((Task)catalog.Read(LeaderTimeout)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return new ClusterSurvey(catalog.State, await catalog.Survey(port, cancellationToken));
    }

    /// <summary>Whether a store is known to have no authentication.</summary>
    public bool LacksAuth(StoreRow store) =>
        store.Replicas.Select(observed.ReportOf).MaxBy(static report => (report?.IsLeader, report?.Revision)) is { LacksAuth: true };

    public IEnumerable<string> OutdatedMembers() => observed.Outdated.Select(member => $"member {state.NameOf(member)} {Outdated(member)}");

    public IEnumerable<string> ErrorsOfPort(int port) =>
        from host in Hosts
        let error = observed.ReportOf(host.Id)?.PortErrors.GetValueOrDefault(port)
        where error is not null
        select $"{state.NameOf(host.Id)}: {error}";

    /// <summary>Checks the port that the members have tried.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">A member cannot listen on it.</exception>
    public void RequireFree(int port)
    {
        // Elsewhere, several members may advertise the URL of one load balancer.
        var shared = Hosts.SelectMany(host => StoreUrls.OfPort(host, port).Select(url => (Host: state.NameOf(host.Id), Url: url)))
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
        Name = state.NameOf(host.Id),
        Id = host.Id,
        Responds = observed.IsUp(host.Id),
        Drained = host.IsDrained,
        Replicas = state.LiveStores().Count(store => store.ReplicaOn(host.Id) is not null),
        Leaders = observed.ReportOf(host.Id)?.Replicas.Count(static replica => replica.IsLeader) ?? 0,
        MaxReplicas = host.Hosting?.MaxStores ?? 0,
        Zone = host.Hosting?.Zone ?? "",
        Warnings = { WarningsOf(host) },
        Outdated = observed.Outdated.Contains(host.Id),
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

        var newest = store.Replicas.Select(observed.ReportOf).MaxBy(static report => (report?.IsLeader, report?.Revision));
        var hosts = Hosts.OrderBy(host => store.PlannedOn(host.Id) is null);
        status.Endpoints.Add(store.AdvertisedUrls.Union(hosts.SelectMany(host => StoreUrls.At(host, store))));
        status.Leader = state.NameOf(observed.LeaderOf(store)?.Host ?? 0);
        status.PreferredLeader = state.NameOf(store.LeaderHost);
        status.Revision = newest?.Revision ?? 0;
        status.SizeBytes = newest?.SizeBytes ?? 0;
        status.Errors.Add(ErrorsOfPort(store.Port));
        status.Errors.Add(newest?.Alarms.Select(static alarm => $"the alarm {alarm} is active") ?? []);
        status.Load = LoadOf(store);
        status.State = Health[store.Id].State;
        status.Condition = Health[store.Id].Condition;
        return status;
    }

    public static long UnixSeconds(long ticks) => new DateTimeOffset(ticks, TimeSpan.Zero).ToUnixTimeSeconds();

    private StoreLoad LoadOf(StoreRow store)
    {
        var loads = store.Replicas.Select(replica => observed.ReportOf(replica)?.Load).OfType<ReplicaLoad>().ToList();
        return new StoreLoad
        {
            Requests = loads.Sum(static load => load.Requests),
            WrittenBytes = loads.Sum(static load => load.WrittenBytes),
            SentBytes = loads.Sum(static load => load.SentBytes),
            Delayed = loads.Sum(static load => load.Delayed),
            Rejected = loads.Sum(static load => load.Rejected),
        };
    }

    private string Outdated(ulong member) => observed.ReportOf(member) is { HasEnforcedSequence: false }
        ? "cannot confirm the last change of a store's access until it is upgraded. It has the change if it reaches the leader"
        : "has not confirmed the last change of a store's access. If it runs, it may still admit the former clients: reconnect or stop it";

    private IEnumerable<string> WarningsOf(MemberRow host)
    {
        if (observed.Outdated.Contains(host.Id))
        {
            yield return $"it {Outdated(host.Id)}";
        }

        if (QuotaWarnings.OfMember(state, host.Id, observed.ReportOf(host.Id)) is { } warning)
        {
            yield return warning;
        }
    }

    private StoreReplica StatusOf(ReplicaRow replica)
    {
        var report = observed.ReportOf(replica) ?? new ReplicaReport();
        var absence = state.Find(replica.Host) is null ? "the member has been removed" : "the member does not respond";
        return new StoreReplica
        {
            Member = state.NameOf(replica.Host),
            Phase = replica.Phase switch
            {
                ReplicaPhase.Joining => StoreReplica.Types.Phase.Joining,
                ReplicaPhase.Serving => StoreReplica.Types.Phase.Serving,
                _ => StoreReplica.Types.Phase.Leaving,
            },
            Open = report.IsOpen,
            Revision = report.Revision,
            ReceivedBytes = report.ReceivedBytes,
            Error = observed.IsUp(replica.Host) ? report.Error : absence,
        };
    }
}
