using System.Net;
using Granary.Replication.Postgres;
using Orleans.Runtime;

namespace Granary.Hosting.Membership;

/// <summary>A copy of the member table that is about a second old, and that stays available while the database is not.</summary>
internal sealed class MemberDirectory(PostgresDatabase database, TimeProvider time, ILogger<MemberDirectory> logger) : BackgroundService
{
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);

    private volatile IReadOnlyList<PostgresMember> _members = [];

    public IReadOnlyList<PostgresMember> LastKnown => _members;

    /// <summary>Returns the member whose silo last had an endpoint, or null.</summary>
    public PostgresMember? At(EndPoint endpoint) => _members.Where(member => IsAt(member, endpoint)).MaxBy(static member => SiloAddress.FromParsableString(member.Silo).Generation);

    /// <summary>Whether a member's silo last had an endpoint.</summary>
    public static bool IsAt(PostgresMember member, EndPoint endpoint) => member.Silo.Length > 0 && SiloAddress.FromParsableString(member.Silo).Endpoint.Equals(endpoint);

    /// <summary>Reads the table and updates the copy.</summary>
    public IReadOnlyList<PostgresMember> Refresh(PostgresSession session) => _members = PostgresMembers.Read(session, database);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var retries = new RetryLog(database, logger);
        using var timer = new PeriodicTimer(RefreshInterval, time);
        while (await timer.WaitForNextTickAsync(stoppingToken))
        {
            try
            {
                await database.Run(Refresh).WaitAsync(stoppingToken);
            }
            catch (Exception exception) when (exception is not OperationCanceledException)
            {
                // The log's own connections report transient failures.
                if (!PostgresErrors.IsTransient(exception))
                {
                    retries.Failed(exception);
                }
            }
        }
    }
}
