using System.Diagnostics.Metrics;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Shows in a metric and in the log whether the old providers are still needed.</summary>
internal sealed partial class OldStoreUsage(IMeterFactory meters, ILogger<OldStoreUsage> logger)
{
    private readonly MessageThrottle _findings = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly MessageThrottle _failures = new(TimeProvider.System, TimeSpan.FromSeconds(10));
    private readonly Counter<long> _reads = meters.Create("Granary.Orleans").CreateCounter<long>(
        "granary.move.old_reads", "{read}", "Reads of grain state from a provider that the application is moving from.");

    public void CountRead(string provider, GrainId grain, bool isFound)
    {
        Count(provider, isFound ? "found" : "missing");
        if (isFound && _findings.TryPass(out var suffix))
        {
            LogFound(logger, provider, grain, suffix);
        }
    }

    public void CountFailure(string provider, GrainId grain, Exception failure)
    {
        Count(provider, "failed");
        if (_failures.TryPass(out var suffix))
        {
            LogFailed(logger, provider, grain, failure.Message, suffix);
        }
    }

    [LoggerMessage(1, LogLevel.Information, "The old provider '{Provider}' is still needed: it had the state of {Grain}.{Suffix}")]
    private static partial void LogFound(ILogger logger, string provider, GrainId grain, string suffix);

    [LoggerMessage(
        2,
        LogLevel.Error,
        "Cannot read the state of {Grain} from the old provider '{Provider}'. Grains that have not moved fail until that works: " +
        "{Reason}{Suffix}")]
    private static partial void LogFailed(ILogger logger, string provider, GrainId grain, string reason, string suffix);

    private void Count(string provider, string result) => _reads.Add(1, new("provider", provider), new("result", result));
}
