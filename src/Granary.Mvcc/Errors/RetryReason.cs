namespace Granary.Mvcc.Errors;

/// <summary>The cause of a <see cref="RetryException"/>, which determines what the next attempt waits for.</summary>
public enum RetryReason
{
    /// <summary>The write does not belong to the ranges that were about to commit it. It is routed again.</summary>
    RangesChanged,

    /// <summary>The usage of a prefix with a quota is being counted, or is about to fall.</summary>
    UsagePending,

    /// <summary>The budget has no memory for a large response. The facade waits for its reservation.</summary>
    NoMemory,

    /// <summary>The leader has not executed the call, or the call is idempotent and has no response.</summary>
    LeaderUnavailable,
}
