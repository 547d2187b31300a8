using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Replication.Engines;
using Granary.Replication.Postgres;
using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>A member whose log is in PostgreSQL.</summary>
internal sealed partial class PostgresModule(ServerContext server) : ClusterModule(server)
{
    private ILogger Logger => Loggers.CreateLogger<ServerStorage>();

    // Orleans' own listener has one endpoint.
    public override Task<PeerEndpoint?> ReservePeerEndpoint(CancellationToken cancellationToken) =>
        Options.ListenPeerUrls.Count == 1 ? base.ReservePeerEndpoint(cancellationToken) : throw PeerEndpoint.NotOneAddress();

    public override void AddMemberServices(IServiceCollection services, PeerEndpoint peer)
    {
        base.AddMemberServices(services, peer);
        services.AddHostedService<LeaderReachability>();
    }

    public override async Task<ServerStorage> OpenStorage(ResourceStack resources, CancellationToken cancellationToken)
    {
        var directory = DataDirectory.Open(Options);
        if (directory.HasLog || directory.Raft.Exists)
        {
            throw new SettingsException(
                $"{directory.Path} holds a store of the {(directory.Raft.Exists ? "raft" : "embedded")} engine: serve it with that, " +
                "copy it by `granary import --from ITS_ADDRESS --data-dir NEW`, and start here with NEW");
        }

        for (var fromScratch = false; ; fromScratch = true)
        {
            var attempt = resources.AddScope();
            try
            {
                return await CatchUp(attempt, directory, fromScratch, cancellationToken);
            }
            catch (ReplicaTooOldException exception)
            {
                // The other members keep writing, and may have created another snapshot by the time this one has loaded the newest.
                await attempt.DisposeAsync();
                LogTooOld(Logger, exception.Message);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Information, "{Reason} The replica is rebuilt from the database.")]
    private static partial void LogTooOld(ILogger logger, string reason);

    private async Task<ServerStorage> CatchUp(
        ResourceStack resources, DataDirectory directory, bool fromScratch, CancellationToken cancellationToken)
    {
        var disk = LockReplica(resources, directory, cancellationToken);
        var tls = SiloTls.Load(Options.ListenPeerUrls[0], Options, Loggers);
        var settings = new PostgresOptions
        {
            ConnectionString = Options.Postgres.ConnectionString,
            Schema = Options.Postgres.Schema,
            SnapshotBytes = Options.Postgres.SnapshotBytes,
            WaivedChecks = Options.Postgres.WaivedChecks,
            FailsOverGrains = Server.FailsOverGrains,
            HoldsUpgrade = Options.HoldsUpgrade,
        };
        var engine = resources.Add(new PostgresEngine(settings, Options.Times, Loggers, cancellationToken));
        engine.Seed(disk.OpenStore(), fromScratch, cancellationToken);
        directory.MarkSharedLog();
        var storage = await Follow(resources, engine, tls, disk, LogOptions, cancellationToken);
        RemovedMember.Refuse(directory, Options, await engine.WhenAvailable(engine.Members.List, Logger, cancellationToken));
        return storage with { Location = $"{engine.Location}, replica in {directory.Path}" };
    }
}
