using System.Diagnostics;
using System.Globalization;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Orleans.Batching;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>Stores a provider's number of queues, and refuses another number, which would reorder or strand the streams' items.</summary>
internal static partial class QueueCountCheck
{
    private static readonly RetryBackoff Backoff = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(1));

    /// <param name="services">The provider's services.</param>
    /// <param name="retryTime">How long to repeat the check while the store is unavailable.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    /// <exception cref="OrleansConfigurationException">The store has another number.</exception>
    public static async Task Run(QueueServices services, TimeSpan retryTime, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        for (var delay = Backoff.First; ; delay = Backoff.Next(delay))
        {
            try
            {
                await Check(services, cancellationToken);
                return;
            }
            catch (GranaryException exception) when (
                exception.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded
                && Stopwatch.GetElapsedTime(start) < retryTime)
            {
                LogWaiting(services.Logger, exception.Message);
                await Task.Delay(delay, cancellationToken);
            }
        }
    }

    private static async Task Check(QueueServices services, CancellationToken cancellationToken)
    {
        var key = services.Keys.QueueCount;
        var count = services.Options.QueueCount.ToString(CultureInfo.InvariantCulture);
        KeyValue? stored;
        while ((stored = await services.Client.GetAsync(key, cancellationToken)) is null)
        {
            await services.Write(StoreWrite.Put(key, count) with { If = [When.IsMissing(key)] }, cancellationToken);
        }

        if (stored.Value != count)
        {
            throw new OrleansConfigurationException(
                $"GranaryQueueOptions.QueueCount of '{services.Name}' is {count}, but its streams are stored in {stored.Value} queues. " +
                $"Use that number. To change it, let the queues drain, stop all silos and clients, and delete the key {key}.");
        }
    }

    [LoggerMessage(7, LogLevel.Warning, "The silo waits for its store: {Reason}")]
    private static partial void LogWaiting(ILogger logger, string reason);
}
