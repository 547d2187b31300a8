using System.Net;
using Granary.Replication;
using Granary.Replication.Engines;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Grains.Replication;

/// <summary>A copy of the member registry that is at most about a second old, and that stays available while the engine is not.</summary>
public sealed class MemberDirectory(IClusterEngine engine, TimeProvider time, ILogger<MemberDirectory> logger) : BackgroundService
{
    private static readonly TimeSpan RefreshInterval = TimeSpan.FromSeconds(1);

    private volatile IReadOnlyList<RegisteredMember> _members = [];

    public IReadOnlyList<RegisteredMember> LastKnown => engine.Members.Replicated ?? _members;

    /// <summary>Returns the member whose silo last had an endpoint, or null.</summary>
    public RegisteredMember? At(EndPoint endpoint) =>
        LastKnown.Where(member => IsAt(member, endpoint)).MaxBy(static member => SiloAddress.FromParsableString(member.Silo).Generation);

    /// <summary>Whether a member's silo last had an endpoint.</summary>
    public static bool IsAt(RegisteredMember member, EndPoint endpoint) => member.Silo.Length > 0 && SiloAddress.FromParsableString(member.Silo).Endpoint.Equals(endpoint);

    /// <summary>Reads the registry and updates the copy.</summary>
    public async Task<IReadOnlyList<RegisteredMember>> Refresh() => _members = await engine.Members.List();

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (engine.Members.Replicated is not null)
        {
            return;
        }

        var retries = new RetryLog(engine.Location, logger);
        using var timer = new PeriodicTimer(RefreshInterval, CoarseClock.For(time));
        while (await timer.WaitForNextTickAsync(stoppingToken))
        {
            try
            {
                await Refresh().WaitAsync(stoppingToken);
            }
            catch (Exception exception) when (exception is not OperationCanceledException)
            {
                // The engine's own connections report transient failures.
                if (exception is not EngineUnavailableException)
                {
                    retries.Failed(exception.Message);
                }
            }
        }
    }
}
