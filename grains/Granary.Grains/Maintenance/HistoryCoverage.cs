using Granary.Grains.Subscriptions;
using Granary.Platform;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Grains.Maintenance;

/// <summary>Measures how much time the store's history covers, and warns if that is too little for its subscriptions.</summary>
/// <remarks>Subscriptions do not hold back compaction, so a subscriber that is down or failing for longer misses changes.</remarks>
public sealed partial class HistoryCoverage(Replica replica, TimeProvider time, ILogger<HistoryCoverage> logger) : BackgroundService
{
    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan Recommended = TimeSpan.FromMinutes(5);

    private readonly RevisionTimes _times = new(time);
    private readonly MessageThrottle _warnings = new(time, Recommended);

    /// <summary>The history has all changes of at least this much time. The time before this member's start does not count.</summary>
    public TimeSpan Covered => _times.MinAgeOf(replica.State.CompactedRevision);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            Sample();
            await Task.Delay(SampleInterval, time, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "The store's history covers at most {Seconds} s, so a subscriber that is down or failing for longer misses changes. " +
        "Raise --auto-compaction-retention, or --quota-backend-bytes if frequent writes make the store compact early.")]
    private static partial void LogShort(ILogger logger, long seconds);

    [LoggerMessage(2, LogLevel.Debug, "Cannot check whether the store has subscriptions: {Reason}")]
    private static partial void LogUnchecked(ILogger logger, string reason);

    // The warning uses the upper bound, so neither a restart nor a retention of exactly five minutes causes it.
    private void Sample()
    {
        var state = replica.State;
        _times.Add(state.Revision);
        if (_times.MaxAgeOf(state.CompactedRevision) is { } covered && covered < Recommended && HasSubscriptions() && _warnings.TryPass())
        {
            LogShort(logger, (long)Math.Ceiling(covered.TotalSeconds));
        }
    }

    private bool HasSubscriptions()
    {
        try
        {
            using var view = replica.View();
            return new StoredSubscriptions(view).Any();
        }
        catch (Exception exception)
        {
            // A failure of this service would stop the server.
            LogUnchecked(logger, exception.Message);
            return false;
        }
    }
}
