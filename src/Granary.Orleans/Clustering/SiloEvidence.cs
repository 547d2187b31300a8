using Orleans.Configuration;

namespace Granary.Orleans.Clustering;

/// <summary>What this silo knows about another, from which <see cref="SiloRetirement"/> decides. All periods last until now.</summary>
internal sealed record SiloEvidence
{
    /// <summary>Whether a newer process has its address, or the data directory of its member.</summary>
    public bool IsReplaced { get; init; }

    /// <summary>Whether a forced start has removed its member.</summary>
    public bool IsDiscarded { get; init; }

    /// <summary>Whether its row is dead already.</summary>
    public bool IsListedAsDead { get; init; }

    /// <summary>Its response to whether it can read this silo's origin; null if it has given none.</summary>
    public bool? SharesStore { get; init; }

    /// <summary>Whether it has started in a store with another ID, or among the members of one.</summary>
    public bool HasStartedElsewhere { get; init; }

    /// <summary>The time after which Orleans' probes declare a silo dead; null if the application has disabled them.</summary>
    public TimeSpan? ProbeTime { get; init; }

    /// <summary>
    /// Whether it is in the process of a member. If not, all silos may be starved while the store works, so silence proves nothing.
    /// </summary>
    public bool HasReplica { get; init; }

    /// <summary>Whether the heartbeat in its row is so old that Orleans would not wait for it.</summary>
    public bool HasMissedHeartbeats { get; init; }

    /// <summary>How long calls to it have had no response.</summary>
    public TimeSpan SilentFor { get; init; }

    /// <summary>How long Orleans has failed to connect to it; null if it has not failed.</summary>
    public TimeSpan? RejectedFor { get; init; }

    /// <summary>How long its port has refused every connection; null if it has not refused the last.</summary>
    public TimeSpan? RefusedFor { get; init; }

    /// <summary>How long it has ignored a challenge through the store.</summary>
    public TimeSpan IgnoredFor { get; init; }

    public static TimeSpan? ProbeTimeOf(ClusterMembershipOptions options) =>
        options.LivenessEnabled ? options.ProbeTimeout * options.NumMissedProbesLimit : null;
}
