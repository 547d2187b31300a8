using Orleans.Runtime;

namespace Granary.Streams;

/// <summary>A commit for which a grain's handler has exceeded the <see cref="DurableSubscriptionOptions.RetryLimit"/>.</summary>
public sealed class FailedCommit
{
    /// <summary>The subscribing grain.</summary>
    public required GrainId Subscriber { get; init; }

    /// <summary>The stream to which it subscribes.</summary>
    public required StreamId Stream { get; init; }

    /// <summary>The commit, or the part of a large one.</summary>
    public required Commit Commit { get; init; }

    /// <summary>How often the handler has thrown for it.</summary>
    public required int Failures { get; init; }

    /// <summary>What the handler threw last.</summary>
    public required Exception Exception { get; init; }

    /// <summary>The services of the grain's activation.</summary>
    public required IServiceProvider Services { get; init; }
}
