using Granary.Grains.Maintenance;
using Granary.Orleans.Server.Stores;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Granary.Orleans.Server.Silos;

/// <summary>Reports that this instance's replica leads, and cannot compact because of a subscriber of any service.</summary>
internal sealed class ErasureHealthCheck(ApplicationStore store) : IHealthCheck
{
    public const string Name = "granary-erasure";

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        using var use = store.Server?.TryUseNow();
        var compaction = use?.Run.Services.GetRequiredService<AutoCompaction>();
        if (compaction?.StalledCheckpoint is not { } key)
        {
            return Task.FromResult(HealthCheckResult.Healthy());
        }

        return Task.FromResult(HealthCheckResult.Degraded(
            $"Deleted values are not erased, because compaction waits for the subscriber with the checkpoint {key}. Start or repair it. " +
            "If it was removed, delete its checkpoints."));
    }
}
