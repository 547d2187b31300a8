using System.Globalization;
using Granary.Client;
using Granary.Orleans.Batching;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>Stores a provider's number of queues, and refuses another number, which would reorder or strand the streams' items.</summary>
internal static class QueueCountCheck
{
    /// <param name="services">The provider's services.</param>
    /// <param name="retryTime">How long to repeat the check while the store is unavailable.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    /// <exception cref="OrleansConfigurationException">The store has another number.</exception>
    public static async Task Run(QueueServices services, TimeSpan retryTime, CancellationToken cancellationToken)
    {
        var key = services.Keys.QueueCount;
        var count = services.Options.QueueCount.ToString(CultureInfo.InvariantCulture);
        var stored = await StartRetries.Run(ReadOrStore, StartRetries.IsOutage, retryTime, services.Logger, cancellationToken);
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
    }
}
