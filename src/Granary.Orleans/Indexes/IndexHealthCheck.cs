using Granary.Client;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Granary.Orleans.Indexes;

/// <summary>Reports the indexes that refuse queries or have duplicates. The silo still serves, so it is only degraded.</summary>
internal sealed class IndexHealthCheck(IEnumerable<StateIndex> indexes, IndexReader reader) : IHealthCheck
{
    public const string Name = "granary-indexes";

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        try
        {
            var all = await Task.WhenAll(indexes.Select(index => reader.StatusOf(index, cancellationToken)));
            var faults = all.Where(static status => status is not { IsComplete: true, Duplicates: [] })
                .Select(static one => one.Description);
            return string.Join(' ', faults) is { Length: > 0 } text ? HealthCheckResult.Degraded(text) : HealthCheckResult.Healthy();
        }
        catch (Exception exception) when (exception is GranaryException or IndexNotReadyException)
        {
            return HealthCheckResult.Degraded(exception.Message);
        }
    }
}
