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
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(1));

    /// <param name="services">The provider's services.</param>
    /// <param name="retryTime">How long to repeat the check while the store is unavailable.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    /// <exception cref="OrleansConfigurationException">The store has another number.</exception>
    public static async Task Run(QueueServices services, TimeSpan retryTime, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        var key = services.Keys.QueueCount;
        var count = services.Options.QueueCount.ToString(CultureInfo.InvariantCulture);
        var stored = await Delays.Retry<KeyValue, GranaryException>(ReadOrStore, IsRetried, TimeProvider.System, cancellationToken);
        if (stored.Value != count)
        {
            throw new OrleansConfigurationException(
                $"GranaryQueueOptions.QueueCount of '{services.Name}' is {count}, but its streams are stored in {stored.Value} queues. " +
                $"Use that number. To change it, let the queues drain, stop all silos and clients, and delete the key {key}.");
        }

        async Task<KeyValue> ReadOrStore()
        {
            KeyValue? found;
            while ((found = await services.Client.GetAsync(key, cancellationToken)) is null)
            {
                await services.Write(StoreWrite.Put(key, count) with { If = [When.IsMissing(key)] }, cancellationToken);
            }

            return found;
        }

        bool IsRetried(GranaryException failure)
        {
            var isOutage = failure.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded;
            if (!isOutage || Stopwatch.GetElapsedTime(start) >= retryTime)
            {
                return false;
            }

            LogWaiting(services.Logger, failure.Message);
            return true;
        }
    }

    [LoggerMessage(7, LogLevel.Warning, "The silo waits for its store: {Reason}")]
    private static partial void LogWaiting(ILogger logger, string reason);
}
