namespace Granary.Replication.Engines;

/// <summary>A member of the cluster: a process that runs or ran under a name, or that has not started yet.</summary>
/// <param name="Id">The member ID, valid for as long as it is a member.</param>
/// <param name="Name">The member's name. A process that starts under it becomes this member. Empty before the first start.</param>
/// <param name="PeerUrls">The URLs at which other members reach it.</param>
/// <param name="ClientUrls">The URLs at which clients reach it; empty before the first start.</param>
/// <param name="Silo">The address of its silo when it was last started, in Orleans' notation.</param>
/// <param name="Process">A human-readable description of the process that was last started under the name.</param>
/// <param name="IsLearner">Whether it is a learner, which follows but never becomes the leader.</param>
public sealed record RegisteredMember(
    ulong Id, string Name, IReadOnlyList<string> PeerUrls, IReadOnlyList<string> ClientUrls, string Silo, string Process, bool IsLearner)
{
    /// <summary>The version of Granary that was last started as this member; empty if it is unknown.</summary>
    public string Release { get; init; } = "";

    /// <summary>The highest <see cref="ClusterVersion"/> that it supports and does not hold back; 0 before its first start.</summary>
    public int MaxVersion { get; init; }
}
