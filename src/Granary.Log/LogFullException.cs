namespace Granary.Log;

/// <summary>The record was rejected: no segment has space and no spare could be prepared. Records staged earlier are unaffected.</summary>
public sealed class LogFullException(string directory, Exception? inner)
    : Exception(
        $"No disk space for another log segment in {directory}: {inner?.Message ?? "the log is closing"} " +
        "Free some disk space; the server retries automatically.",
        inner);
