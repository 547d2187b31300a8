using System.Diagnostics;
using System.Text.Json;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Shows the failing deliveries of one queue in the log, and in a key that every silo and the console can read.</summary>
internal sealed partial class FailureReport(QueueServices services, int queue)
{
    /// <summary>The key has the deliveries that have failed longest.</summary>
    public const int MaxListed = 20;

    private const int MaxErrorLength = 1000;

    // Further attempts alone are stored less often. The first writes also remove what the queue's previous silo has left.
    private const int ChecksPerRewrite = 10;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1), messages: 10);
    private readonly HashSet<Delivery> _failing = [];
    private bool _hasChanged = true;

    public void Add(Delivery delivery, Exception failure)
    {
        services.Metrics.CountFailure(services.Name);
        var cause = SubscriberFailure.CauseOf(failure);
        var error = $"{cause.GetType()}: {cause.Message}";
        delivery.Error = error[..Math.Min(error.Length, MaxErrorLength)];
        var isFirst = _failing.Add(delivery);
        _hasChanged |= isFirst;
        if (isFirst && _warnings.TryPass(out var suppressed))
        {
            LogFailed(services.Logger, cause, delivery.Loop.Subscriber, delivery.Message.Stream, suppressed);
        }
    }

    public void Remove(Delivery delivery) => _hasChanged |= delivery.Attempts > 0 && _failing.Remove(delivery);

    public async Task Run(CancellationToken cancellationToken)
    {
        for (var checks = 1; ; checks++)
        {
            await Task.Delay(CheckInterval, cancellationToken);
            var isRewrite = checks % ChecksPerRewrite == 0 && (_failing.Count > 0 || checks == ChecksPerRewrite);
            if (_hasChanged || isRewrite)
            {
                _hasChanged = false;
                _hasChanged |= !await TryStore(cancellationToken);
            }
        }
    }

    [LoggerMessage(14, LogLevel.Warning, "{Subscriber} has failed at an item of {Stream}.{Suppressed}")]
    private static partial void LogFailed(ILogger logger, Exception exception, GrainId subscriber, StreamId stream, string suppressed);

    private static StoredFailure Describe(Delivery one) => new(
        one.Message.Stream.GetNamespace(), one.Message.Stream.GetKeyAsString(), one.Loop.Id, $"{one.Loop.Subscriber}", one.Error!,
        one.Attempts, DateTimeOffset.UtcNow - Stopwatch.GetElapsedTime(one.FirstFailedAt));

    private async Task<bool> TryStore(CancellationToken cancellationToken)
    {
        var key = services.Keys.Failures + queue;
        StoredFailure[] listed = [.. _failing.OrderBy(static one => one.FirstFailedAt).Take(MaxListed).Select(Describe)];
        try
        {
            if (listed is not [])
            {
                var value = JsonSerializer.SerializeToUtf8Bytes(new StoredFailures(_failing.Count, listed));
                await services.Write(StoreWrite.Put(key, value), cancellationToken);
            }
            else if (await services.Client.GetAsync(key, cancellationToken) is not null)
            {
                await services.Client.DeleteAsync(key, cancellationToken: cancellationToken);
            }

            return true;
        }
        catch (GranaryException)
        {
            // The log has the failures, and the store's own fault too.
            return false;
        }
    }
}
