using Granary.Client;
using Granary.Orleans.Moving.Phases;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Moving;

/// <summary>Fails a health check while old silos run beside this one, after they have written, and while that cannot be checked.</summary>
internal sealed partial class OldSiloMonitor(
    IGranaryClient client,
    MoveKeys keys,
    MovedStorages storages,
    StartVerdicts verdicts,
    OldStoreChanges changes,
    ServingSilos silos,
    IOptions<ClusterMembershipOptions> membership,
    ILogger<OldSiloMonitor> logger) : IHealthCheck
{
    public const string Name = "granary-move";

    private volatile Task<HealthCheckResult> _result = Task.FromResult(HealthCheckResult.Healthy());

    // Whether an old silo may have written since the old store was last compared with the move's record.
    private bool _needsInspection;

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default) => _result;

    /// <summary>The silo stays ready, because an outage of the old store must not stop the grains that have moved.</summary>
    public void ReportUnchecked(Exception failure) => Report(
        HealthStatus.Degraded,
        $"Cannot check whether old silos use the old store. Repair it, or after the move, remove MoveToGranary(). {failure.Message}");

    public async Task Run(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(membership.Value.IAmAliveTablePublishTimeout);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            try
            {
                if (await silos.InOldTable(cancellationToken) is [_, ..] serving)
                {
                    Report(
                        HealthStatus.Unhealthy,
                        $"Old silos are running: {string.Join(", ", serving)}. Grains are activated twice, and what the old silos save " +
                        "is lost. Stop them.");
                }
                else if (_needsInspection && await FindChange(cancellationToken) is { } changed)
                {
                    Report(
                        HealthStatus.Unhealthy,
                        $"The old provider of the {changed} has been used since the move began. Stop all silos. The next start names " +
                        "the ways to keep either store's data.");
                    return;
                }
                else
                {
                    _needsInspection = false;
                    _result = Task.FromResult(HealthCheckResult.Healthy());
                }
            }
            catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
            {
                ReportUnchecked(failure);
            }
        }
    }

    [LoggerMessage(EventId = 1, Message = "{Description}")]
    private static partial void Log(ILogger logger, LogLevel level, string description);

    private async Task<MovedData?> FindChange(CancellationToken cancellationToken)
    {
        var progress = await MoveProgress.Read(client, keys, cancellationToken);
        var providers = await verdicts.Judge(progress, ProviderRole.MoveIn, storages.AllData, cancellationToken);
        var view = await changes.Inspect(progress, providers, ProviderRole.MoveIn, cancellationToken);
        return view.IsAccepted ? null : view.Changed[0];
    }

    private void Report(HealthStatus status, string description)
    {
        _needsInspection = true;
        _result = Task.FromResult(new HealthCheckResult(status, description));
        Log(logger, status == HealthStatus.Unhealthy ? LogLevel.Critical : LogLevel.Warning, description);
    }
}
