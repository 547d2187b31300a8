namespace Granary.Api.Health;

/// <summary>One health check of a server.</summary>
/// <param name="Name">The name that etcd uses.</param>
/// <param name="IsLiveness">Whether a restart may fix a failure; /livez runs only these checks.</param>
/// <param name="Run">Returns the reason for a failure, or null.</param>
internal sealed record HealthCheck(string Name, bool IsLiveness, Func<CancellationToken, ValueTask<string?>> Run);
