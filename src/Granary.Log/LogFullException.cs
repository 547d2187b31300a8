namespace Granary.Log;

/// <summary>The record was rejected, because the log has no space for it. Records staged earlier are unaffected.</summary>
public sealed class LogFullException : Exception
{
    public LogFullException(string message)
        : base(message)
    {
    }

    /// <summary>No segment has space, and no spare could be prepared.</summary>
    public LogFullException(string directory, Exception? inner)
        : base(
            $"No disk space for another log segment in {directory}: {inner?.Message ?? "the log is closing"} " +
            "Free some disk space; the server retries automatically.",
            inner)
    {
    }

    /// <summary>Whether another member's log is full, so that a leader change would not help.</summary>
    public bool IsOfOtherMember { get; init; }
}
