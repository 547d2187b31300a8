using Granary.Api.Health;
using Granary.Replication.Raft;

namespace Granary.Hosting.Witnesses;

/// <summary>Determines a witness's health. A log that is half full is reported as the NOSPACE alarm that it will cause.</summary>
internal sealed class WitnessProbe(RaftEngine engine) : IHealthProbe
{
    public IReadOnlyList<HealthCheck> Checks =>
    [
        new("journal", IsLiveness: true, async _ => engine.Failed.IsCompleted ? await engine.Failed : null),
        new("replication", IsLiveness: false, _ => new(engine.IsJoined ? null : "the witness is not replicating a leader's log")),
    ];

    public ValueTask<string?> Diagnose(
        IReadOnlyList<string?> excludedAlarms, bool serializable, CancellationToken cancellationToken) => new(
        !excludedAlarms.Contains("NOSPACE") && engine.Members.Warnings.FirstOrDefault() is { } warning ? warning
        : !serializable && !engine.HasLeader ? "RAFT NO LEADER"
        : null);
}
