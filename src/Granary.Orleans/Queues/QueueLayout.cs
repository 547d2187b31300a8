using System.Globalization;
using Granary.Client;
using Granary.Orleans.Batching;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues;

/// <summary>The numbers of a provider's queues. The store records them, because all silos and clients need the same.</summary>
/// <remarks>
/// Another number puts a stream into another queue, where its new items would overtake the old ones. So the number changes only when a silo
/// starts alone and finds all queues empty. A queue that has been in use is read forever, in case a client still writes to it.
/// </remarks>
internal sealed partial class QueueLayout
{
    public const int MaxCount = 1024;

    private readonly HashRingBasedStreamQueueMapper _written;

    private QueueLayout(string provider, int count, int readCount)
    {
        Count = count;
        _written = MapperOf(provider, count);
        Read = MapperOf(provider, Math.Max(count, readCount));
    }

    /// <summary>The number of queues to which producers write.</summary>
    public int Count { get; }

    /// <summary>The queues that the silos read.</summary>
    public IStreamQueueMapper Read { get; }

    /// <summary>Reads the stored numbers, and stores the configured one if that is safe.</summary>
    /// <param name="services">The provider's services.</param>
    /// <param name="isOnlySilo">Returns whether this process is a silo, and no other silo is active.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    public static async Task<QueueLayout> Open(QueueServices services, Func<Task<bool>> isOnlySilo, CancellationToken cancellationToken)
    {
        var keys = services.Keys;
        var wanted = services.Options.QueueCount;
        while (true)
        {
            var read = await services.Client.Txn().Then(Op.Range(keys.QueueCount), Op.Range(keys.ReadQueueCount))
                .CommitAsync(cancellationToken);
            var stored = read.Results[0].Range!.KeyValues.SingleOrDefault();
            var count = NumberIn(stored);
            var readCount = Math.Max(count, NumberIn(read.Results[1].Range!.KeyValues.SingleOrDefault()));
            if (count == wanted)
            {
                return new QueueLayout(services.Name, count, readCount);
            }

            // In this order, because another silo may become active and drain the queues meanwhile.
            var usedCount = await UsedCount(services, cancellationToken);
            if (stored is not null && (usedCount > 0 || !await isOnlySilo()))
            {
                LogKept(services.Logger, services.Name, wanted, count);
                return new QueueLayout(services.Name, count, readCount);
            }

            readCount = Math.Max(readCount, usedCount);
            var setReadCount = readCount > wanted ? Op.Put(keys.ReadQueueCount, TextOf(readCount)) : Op.Delete(keys.ReadQueueCount);
            var write = new StoreWrite(keys.QueueCount, ValueBytes: 0, Op.Put(keys.QueueCount, TextOf(wanted)), setReadCount)
            {
                If = [When.ModRevision(keys.QueueCount) == (stored?.ModRevision ?? 0)],
            };
            await services.Write(write, cancellationToken);
        }
    }

    public int QueueOf(StreamId stream) => (int)_written.GetQueueForStream(stream).GetNumericId();

    [LoggerMessage(
        8,
        LogLevel.Warning,
        "GranaryQueueOptions.QueueCount of '{Provider}' is {Configured}, but its streams stay in {Stored} queues for now. To change " +
        "that, let the queues drain, stop all silos and clients, and start a silo with the new number.")]
    private static partial void LogKept(ILogger logger, string provider, int configured, int stored);

    private static HashRingBasedStreamQueueMapper MapperOf(string provider, int count) =>
        new(new HashRingStreamQueueMapperOptions { TotalQueueCount = count }, provider);

    private static string TextOf(int count) => count.ToString(CultureInfo.InvariantCulture);

    private static int NumberIn(KeyValue? stored)
    {
        if (stored is null)
        {
            return 0;
        }

        return int.TryParse(stored.Value.Span, CultureInfo.InvariantCulture, out var count) && count is >= 1 and <= MaxCount
            ? count
            : throw new OrleansConfigurationException($"The key {stored.Key} does not hold a number of queues. Correct or delete it.");
    }

    // One more than the highest queue that has an entry.
    private static async Task<int> UsedCount(QueueServices services, CancellationToken cancellationToken)
    {
        var entries = await services.Client.RangeAsync(services.Keys.Entries, new RangeOptions { KeysOnly = true }, cancellationToken);
        var queues = entries.KeyValues.Select(entry => services.Keys.QueueOf(entry.Key)).Where(static queue => queue < MaxCount);
        return (queues.Max() + 1).GetValueOrDefault();
    }
}
