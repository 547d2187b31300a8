using System.Globalization;

namespace Granary.Benchmarks.Load;

/// <summary>The measurements from the end of the warm-up to the end of the load.</summary>
internal sealed record LoadResult(
    double RequestsPerSecond,
    double P50Milliseconds,
    double P99Milliseconds,
    double P999Milliseconds,
    double MaxMilliseconds,
    long Requests,
    long Errors,
    string? FirstError,
    double ClientCpuMicrosecondsPerRequest,
    double? ServerCpuMicrosecondsPerRequest,
    double? ServerRssMegabytes,
    double OthersCpuShare,
    double? EventsPerSecond)
{
    /// <summary>For how long the clients had written when the load ended, beyond what the watches had received.</summary>
    public double? WatchLagSeconds { get; init; }

    /// <summary>Whether the watches ended behind. The server has then done only a part of the work, and its rate means nothing.</summary>
    public bool HasFailed => WatchLagSeconds > 1;

    public override string ToString() => string.Create(
        CultureInfo.InvariantCulture,
        $"{RequestsPerSecond:F0} req/s, p50 {P50Milliseconds:F2} ms, p99 {P99Milliseconds:F2} ms, max {MaxMilliseconds:F1} ms, errors {Errors}, client CPU {ClientCpuMicrosecondsPerRequest:F1} µs/op")
        + (ServerCpuMicrosecondsPerRequest is { } cpu
            ? string.Create(CultureInfo.InvariantCulture, $", server CPU {cpu:F1} µs/op, RSS {ServerRssMegabytes:F0} MB, other processes {OthersCpuShare:P0} of the CPUs")
            : "")
        + (EventsPerSecond is { } events ? string.Create(CultureInfo.InvariantCulture, $", {events:F0} events/s") : "")
        + (WatchLagSeconds is { } lag ? string.Create(CultureInfo.InvariantCulture, $", watches {lag:F2} s behind") : "")
        + (HasFailed ? ": FAILED" : "")
        + (FirstError is null ? "" : $", first error: {FirstError}");
}
