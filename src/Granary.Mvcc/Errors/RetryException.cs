namespace Granary.Mvcc.Errors;

/// <summary>An attempt has changed nothing, and the server makes another. It never leaves its process, so no client sees it.</summary>
public sealed class RetryException(RetryReason reason) : Exception($"The request must be retried: {reason}.")
{
    public RetryReason Reason { get; } = reason;
}
