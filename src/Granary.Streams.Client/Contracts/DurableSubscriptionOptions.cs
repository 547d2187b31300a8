namespace Granary.Streams;

/// <summary>Options for the subscriptions of grains to keys and prefixes.</summary>
public sealed class DurableSubscriptionOptions
{
    /// <summary>
    /// How often the progress of deliveries is stored. After a failure, the events of this period can be delivered again. The default is
    /// 5 seconds.
    /// </summary>
    public TimeSpan CheckpointInterval { get; set; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// Called with the namespace of an implicit subscription that has missed compacted revisions. A grain whose keys were all deleted in
    /// them cannot be identified, so only the application can notify it. The call is retried until it succeeds, and may be repeated.
    /// Without it, the subscription is listed as failing until an operator skips the gap.
    /// </summary>
    public Func<string, RevisionCompactedException, Task>? OnImplicitGap { get; set; }

    /// <summary>
    /// How often a commit is retried after a grain's handler has thrown for it, before <see cref="OnRetryLimit"/> is called. The default is
    /// null, which retries forever. Attempts that do not reach the handler do not count, and a failover restarts the count.
    /// </summary>
    public int? RetryLimit { get; set; }

    /// <summary>
    /// Called in the grain's turn after each failure beyond <see cref="RetryLimit"/>, which requires it. If it returns true, the grain
    /// skips the commit. If it returns false or throws, the commit is retried. It may be called again for a commit that was skipped.
    /// </summary>
    public Func<FailedCommit, Task<bool>>? OnRetryLimit { get; set; }

    /// <summary>How long a delivery waits for a grain's response, which may have been lost, before it sends the batch again.</summary>
    internal TimeSpan ResponseTimeout { get; set; } = TimeSpan.FromSeconds(30);
}
