using System.Net;
using Granary.Api;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>Translates a server's settings for the Raft engine.</summary>
internal static class RaftEngineSettings
{
    public static IPEndPoint[] EndPointsOf(ServerOptions options) =>
        [.. options.ListenPeerUrls.Select(static url => url.EndPoint).OfType<IPEndPoint>()];

    public static RaftEngineOptions Of(ServerOptions options, RaftDirectory directory, IPeerSecurity? tls) => new()
    {
        Directory = directory,
        Name = options.Name,
        PeerUrls = RaftSettings.PeerUrlsOf(options),
        InitialCluster = RaftSettings.InitialClusterOf(options),
        Journal = path => LogSizes.For(path, options.MaxRequestBytes),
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
        TransferLogBytes = options.Raft.TransferLogBytes,
        WitnessLogBytes = options.Raft.WitnessLogBytes ?? 4 * Math.Max(options.Raft.LogBytes, RaftEngineOptions.DefaultLogBytes),
    };
}
