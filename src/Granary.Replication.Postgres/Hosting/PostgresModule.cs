using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Replication.Engines;
using Granary.Settings;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Postgres.Hosting;

/// <summary>A member whose log is in PostgreSQL.</summary>
internal sealed partial class PostgresModule(ServerContext server, PeerNetwork network) : ClusterModule(server, network)
{
    private ILogger Logger => Loggers.CreateLogger<ServerStorage>();

    public override void AddStoreServices(IServiceCollection services)
    {
        base.AddStoreServices(services);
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

        var fromScratch = false;
        while (true)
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
                fromScratch = true;
            }
        }
    }

    [LoggerMessage(1, LogLevel.Information, "{Reason} The replica is rebuilt from the database.")]
    private static partial void LogTooOld(ILogger logger, string reason);

    private async Task<ServerStorage> CatchUp(
        ResourceStack resources, DataDirectory directory, bool fromScratch, CancellationToken cancellationToken)
    {
        var disk = Server.LockReplica(resources, directory, cancellationToken);

        // An unusable certificate must be reported before the wait for the database.
        Network.LoadTls();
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
        var storage = await Follow(resources, engine, disk, LogOptions, cancellationToken);
        var members = await engine.WhenAvailable(engine.Members.List, Logger, cancellationToken);
        RemovedMember.Refuse(directory, Options, members);
        return storage with { Location = $"{engine.Location}, replica in {directory.Path}" };
    }
}
