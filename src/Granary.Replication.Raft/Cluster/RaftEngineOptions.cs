using Granary.Log.Segments;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The settings of one member of a Raft cluster.</summary>
public sealed record RaftEngineOptions
{
    public const long DefaultLogBytes = EngineDefaults.RaftLogBytes;

    public required RaftDirectory Directory { get; init; }

    public required string Name { get; init; }

    /// <summary>The URLs at which the other members reach this one.</summary>
    public required IReadOnlyList<string> PeerUrls { get; init; }

    /// <summary>The members at the first start. <see cref="ListedMembers"/> describes its use at later starts.</summary>
    public required InitialCluster InitialCluster { get; init; }

    /// <summary>How long a founder without data waits for listed members that do not respond, because they may have a store.</summary>
    public TimeSpan InitialClusterWait { get; init; }

    /// <summary>Why this member must not found an empty store, or null. It may still join one.</summary>
    public string? FoundingRefusal { get; init; }

    /// <summary>Replaces the flags in a logged message with the names under which the operator sets them.</summary>
    public Func<string, string> WithSettingNames { get; init; } = static message => message;

    /// <summary>Returns the settings of a journal in a directory.</summary>
    public required Func<string, SegmentLogOptions> Journal { get; init; }

    /// <summary>The budget of the directory's disk. Without one, no log is retained, and a snapshot's size is not checked.</summary>
    public IDiskBudget? Disk { get; init; }

    /// <summary>Secures the connections between members; null for none.</summary>
    public IPeerSecurity? Security { get; init; }

    /// <summary>This build's version, as the other members see it.</summary>
    public string Release { get; init; } = "";

    /// <summary>Whether this member keeps the cluster version from rising.</summary>
    public bool HoldsUpgrade { get; init; }

    public ClusterTimes Times { get; init; } = new();

    /// <inheritdoc cref="RaftOptions.Clock"/>
    public TimeProvider Clock { get; init; } = BootClock.Instance;

    /// <summary>Whether the first start joins a running cluster, instead of founding one.</summary>
    public bool IsJoining { get; init; }

    /// <summary>Whether the cluster's first data comes from a backup, so that this member never creates an empty store.</summary>
    public bool AwaitsRestore { get; init; }

    /// <summary>Whether this member keeps only the log.</summary>
    public bool IsWitness { get; init; }

    /// <summary>Whether this member adds itself to the cluster as a learner that serves clients.</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>Whether the start removes all other members, without a quorum. See <see cref="ForcedRecovery"/>.</summary>
    public bool ForcesNewCluster { get; init; }

    /// <summary>The revision at which the store continues if this start is forced; 0 to continue without a gap.</summary>
    public long RecoveryRevision { get; init; }

    /// <summary>Whether a change of members is rejected if it endangers the quorum.</summary>
    public bool ChecksReconfiguration { get; init; } = true;

    /// <summary>Whether the silo of a member that the leader cannot reach is declared dead, so that its grains fail over.</summary>
    public bool FailsOverGrains { get; init; }

    /// <summary>How much of the log is kept in memory for a lagging member.</summary>
    public long LogBytes { get; init; } = DefaultLogBytes;

    /// <summary>On a witness, the size of its log at which the cluster rejects writes.</summary>
    public long WitnessLogBytes { get; init; } = 4 * DefaultLogBytes;

    /// <summary>Set for a replica of a named store, whose directory must exist, and which shares the default store's port.</summary>
    public IReplicaHost? Host { get; init; }

    /// <summary>Whether the data directory had files of named stores at the start.</summary>
    public bool HasNamedStores { get; init; }

    /// <summary>What a member of the default store publishes for the placement of named stores.</summary>
    internal HostSettings? Hosting { get; init; }
}
