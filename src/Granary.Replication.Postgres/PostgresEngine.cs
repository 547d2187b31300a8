using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Postgres;

/// <summary>The engine that keeps a cluster's log, leadership and membership in PostgreSQL.</summary>
public sealed class PostgresEngine : IClusterEngine, IReplicaSource
{
    private readonly PostgresDatabase _database;
    private readonly PostgresMemberRegistry _registry;
    private readonly PostgresOptions _options;
    private readonly ClusterTimes _times;
    private readonly ILoggerFactory _loggers;
    private readonly ILogger _logger;
    private PostgresErasure? _erasure;

    /// <summary>Waits until the database is reachable, and creates any missing tables.</summary>
    /// <exception cref="EngineFailedException">The database cannot be used.</exception>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public PostgresEngine(PostgresOptions options, ClusterTimes times, ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        (_options, _times, _loggers) = (options, times, loggers);
        _logger = loggers.CreateLogger<PostgresEngine>();
        _database = PostgresStart.Open(options, _logger, cancellationToken);
        _registry = new PostgresMemberRegistry(_database, options.HoldsUpgrade);
    }

    public string Location => _database.Location;

    public IMemberRegistry Members => _registry;

    public ICertificateRegistry Certificates => _registry;

    public IReplicaSource ReplicaSource => this;

    public ILogErasure LogErasure => _erasure!;

    public Task<string> ReadClusterName() => _database.Attempt(session => session.Sql($"SELECT cluster FROM {_database.SiloTable}").Scalar<string>());

    public async Task<IReadOnlyList<string>> ReadSiloAddresses(CancellationToken cancellationToken) => await _database.Attempt(session =>
        session.Sql($"SELECT address FROM {_database.Silos} UNION SELECT silo FROM {_database.Members}")
            .Rows(static row => row.GetString(0)));

    public void AddMembershipTable(IServiceCollection services) =>
        services.AddSingleton<IMembershipTable>(
            provider => ActivatorUtilities.CreateInstance<PostgresMembershipTable>(provider, _database, _options));

    public ILogEngine Attach(Replica replica, Follower follower, KnownLeader known)
    {
        var records = new PostgresLogEngine(_database, _options, _times, replica, follower, known, _loggers);
        _erasure = new PostgresErasure(_database, replica, records, _times, _options.Clock, _loggers.CreateLogger<BaseSnapshots>());
        return records;
    }

    public void Seed(IStore store, bool fromScratch, CancellationToken cancellationToken) => PostgresStart.Seed(_database, store, fromScratch, _logger, cancellationToken);

    public void CatchUp(Follower follower, CancellationToken cancellationToken) => PostgresStart.CatchUp(_database, follower, _logger, cancellationToken);

    public void Dispose() => _database.Dispose();
}
