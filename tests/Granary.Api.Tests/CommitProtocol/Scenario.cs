using Granary.Replication.Commits;

namespace Granary.Api.Tests.CommitProtocol;

/// <summary>The settings of one history. Each history omits some kinds of faults, so that they do not mask the others.</summary>
internal sealed class Scenario(Scheduler scheduler)
{
    public bool IsPipelined { get; } = scheduler.Next(2) == 0;

    /// <summary>Often so small that fences become watermarks.</summary>
    public int MaxFences { get; } = scheduler.Pick([0, 1, FencedWrites.Capacity]);

    /// <summary>The probability that a request or a response is lost.</summary>
    public int LossPercent { get; } = scheduler.Pick([0, 10, 30]);

    public int DuplicatePercent { get; } = scheduler.Pick([0, 15]);

    public int LateResponsePercent { get; } = scheduler.Pick([10, 90]);

    /// <summary>The probability that a follower applies its next records late.</summary>
    public int LagPercent { get; } = scheduler.Pick([5, 50]);

    /// <summary>The probability of a leader change before a step. The same holds for the other faults below.</summary>
    public int DepositionPercent { get; } = scheduler.Pick([0, 1, 3]);

    public int ResetPercent { get; } = scheduler.Pick([0, 2, 6]);

    public int SnapshotPercent { get; } = scheduler.Pick([0, 4]);

    /// <summary>The probability that the time until the next check of the waiting calls passes.</summary>
    public int StallPercent { get; } = scheduler.Pick([0, 1, 2, 10]);
}
