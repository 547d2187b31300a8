using Granary.Api.Health;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Granary.Hosting.Health;

/// <summary>The status for grpc.health: serving while the /readyz checks pass, otherwise the reason for the failure.</summary>
internal sealed class ReadinessHealthCheck(HealthProbe probe) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        foreach (var check in probe.Checks)
        {
            if (await check.Run(cancellationToken) is { } reason)
            {
                return HealthCheckResult.Unhealthy(reason);
            }
        }

        return HealthCheckResult.Healthy();
    }
}
