using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Log.Segments;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Transitions;
using Granary.Settings;
using Granary.Storage.Replicas;

namespace Granary.Hosting.Engines;

/// <summary>A single server with its log in its data directory.</summary>
internal sealed class EmbeddedModule(ServerContext server) : SingleServerModule(server)
{
    // A single server does not need its name, so slow DNS must not delay its start for long.
    private static readonly TimeSpan ResolveTimeout = TimeSpan.FromSeconds(2);

    private ClusterGrowth? _growth;

    public override Task<string> Failed => _growth?.Failed ?? base.Failed;

    // A silo cannot change its address, so it starts with the one that it would have as a member. Nothing is bound yet.
    public override async Task<PeerEndpoint?> ReservePeerEndpoint(CancellationToken cancellationToken)
    {
        try
        {
            var peer = await Task.Run(() => PeerEndpoint.Of(Options), cancellationToken).WaitAsync(ResolveTimeout, cancellationToken);
            var ofGateway = GatewayPort.Of(Options, peer: null)?.Advertised.Address ?? peer.Advertised.Address;
            return ofGateway.Equals(peer.Advertised.Address) && peer.Advertised.Port != 0 ? peer : null;
        }
        catch (Exception exception) when (exception is SettingsException or TimeoutException)
        {
            return null;
        }
    }

    public override void ConfigureSilo(ISiloBuilder silo, PeerEndpoint? peer, GatewayPort? gateway)
    {
        base.ConfigureSilo(silo, peer, gateway);
        new RaftModule(Server, Port).ConfigureLiveness(silo);
    }

    public override async Task<ServerStorage> OpenStorage(ResourceStack resources, CancellationToken cancellationToken)
    {
        var directory = DataDirectory.Open(Options);
        directory.RefuseSharedLog();
        var disk = LockReplica(resources, directory, cancellationToken);
        var (replica, records) = await ReplayLog(Server, resources, directory, disk, cancellationToken);
        var logOptions = LogOptions with { Capacity = disk.Capacity, ClusterVersion = () => VersionOf(Options, replica) };
        var log = CommitLog.Open(records, replica, logOptions, Loggers.CreateLogger<CommitLog>());
        var sole = new SoleLog(resources.Add(log));
        _growth = new ClusterGrowth(Server, Port, resources, directory, disk, sole);
        return new ServerStorage(replica, sole, disk.TemporarySpace, directory.Path) { StoreFailed = disk.Failed };
    }

    public override Task AddStorage(IServiceCollection services, ServerStorage storage, CancellationToken cancellationToken)
    {
        _growth!.AddTo(services);
        return base.AddStorage(services, storage, cancellationToken);
    }

    public override async Task<string> FatalFailure(Task<string> siloFailed)
    {
        if (await Task.WhenAny(siloFailed, Failed) == siloFailed && _growth!.Members is null)
        {
            return await siloFailed;
        }

        Server.Restart.RequestWhen(siloFailed);
        return await Failed;
    }

    /// <summary>Opens the replica of a locked directory, and applies the rest of its log.</summary>
    public static async Task<(Replica Replica, SegmentLog Records)> ReplayLog(
        ServerContext server, ResourceStack resources, DataDirectory directory, DiskReplica disk, CancellationToken cancellationToken)
    {
        if (directory.Raft.Exists)
        {
            throw new SettingsException($"{directory.Path} has just become the data directory of a Raft member: start again");
        }

        disk.OpenStore();
        var replay = new RecordReplay(disk.OpenReplica(server.Diagnostics.Meters, cancellationToken));
        var sizes = LogSizes.For(directory.Log, server.Options.MaxRequestBytes);
        var logger = server.Diagnostics.Loggers.CreateLogger<SegmentLog>();
        var records = resources.Add(SegmentLog.Open(sizes, replay.AppliedIndex, replay.Apply, logger));
        replay.Publish();
        await disk.Verified;
        disk.StartUpkeep(() => VersionOf(server.Options, replay.Replica) >= ClusterVersion.BlobFiles);
        return (replay.Replica, records);
    }

    private static int VersionOf(ServerOptions options, Replica replica) =>
        options.HoldsUpgrade ? ClusterVersion.HeldAt(replica.State.Format) : ClusterVersion.Supported;
}
