namespace Granary.Log;

/// <summary>
/// A write or a flush failed, so it is unknown what is durable. The failure is permanent for this instance; reopen the log to find out.
/// </summary>
public sealed class LogFailedException(string place, Exception inner)
    : Exception(
        $"Writing the log in {place} failed: {inner.Message} " +
        "Whether the last records are durable is unknown until the log is reopened.",
        inner);
