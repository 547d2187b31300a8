using System.Net;
using Granary.Api;
using Granary.Hosting.Data;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;
using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>Translates a server's settings for the Raft engine.</summary>
internal static class RaftEngineSettings
{
    public static IPEndPoint[] EndPointsOf(ServerOptions options) =>
        [.. options.ListenPeerUrls.Select(static url => url.EndPoint).OfType<IPEndPoint>()];

    public static RaftEngineOptions Of(ServerOptions options, RaftDirectory directory, IPeerSecurity? tls) => new()
    {
        Directory = options.Named is { } named ? WithRemedy(directory, options, named.Name) : directory,
        Name = options.Name,
        PeerUrls = RaftSettings.PeerUrlsOf(options),
        InitialCluster = RaftSettings.InitialClusterOf(options),
        InitialClusterWait = options.Raft.InitialClusterWait ?? TimeSpan.Zero,
        Journal = path => options.Named is null
            ? LogSizes.For(path, options.MaxRequestBytes)
            : LogSizes.ForNamedStore(path, options.MaxRequestBytes),
        Security = tls,
        Release = ProductVersion.Granary,
        HoldsUpgrade = options.HoldsUpgrade,
        Times = options.Times,
        IsJoining = options.Raft.IsJoining,
        IsWitness = options.Raft.IsWitness,
        IsReadReplica = options.Raft.IsReadReplica,
        ForcesNewCluster = options.Raft.ForcesNewCluster,
        ChecksReconfiguration = options.Raft.ChecksReconfiguration,
        LogBytes = options.Raft.LogBytes,
        WitnessLogBytes = options.Raft.WitnessLogBytes ?? 4 * Math.Max(options.Raft.LogBytes, RaftEngineOptions.DefaultLogBytes),
        HasNamedStores = Directory.Exists(DataDirectory.NamedStoresIn(options.EffectiveDataDirectory)),
        Hosting = options is { Named: null, Raft.IsWitness: false } ? HostingOf(options.Stores, options.HasSecureStorePorts) : null,
    };

    public static RaftDirectory WithRemedy(RaftDirectory raft, ServerOptions options, string store) =>
        new(raft.Path) { Remedy = $"rebuild it with `granary store move {store} --from {options.Name} --to {options.Name}`" };

    private static HostSettings HostingOf(StoreHostingOptions stores, bool hasSecurePorts) => new()
    {
        HasSecurePorts = hasSecurePorts,
        MaxStores = stores.MaxStores,
        PortOffset = stores.PortOffset,
        UrlPatterns = { stores.UrlPatterns },
        Zone = stores.Zone,
        RepairDelayMilliseconds = (long)Math.Ceiling(stores.RepairDelay.TotalMilliseconds),
    };
}
