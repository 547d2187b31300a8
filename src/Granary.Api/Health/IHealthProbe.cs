namespace Granary.Api.Health;

/// <summary>Determines a member's health.</summary>
internal interface IHealthProbe
{
    /// <summary>The checks of /livez and /readyz.</summary>
    IReadOnlyList<HealthCheck> Checks { get; }

    /// <summary>Returns why /health fails, or null.</summary>
    /// <param name="excludedAlarms">The names of alarms that do not count.</param>
    /// <param name="serializable">Whether the member is healthy without a leader.</param>
    /// <param name="cancellationToken">A token that cancels the check.</param>
    ValueTask<string?> Diagnose(IReadOnlyList<string?> excludedAlarms, bool serializable, CancellationToken cancellationToken);
}
