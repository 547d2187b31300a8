using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Queues;
using Granary.Orleans.Queues.Subscribers;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Runtime.Services;

namespace Granary.Orleans.Changes;

/// <summary>Removes the reminders, subscriptions, scheduled items and dead letters of grains whose state a clear has deleted.</summary>
/// <remarks>
/// The clear's txn puts a marker for the grain, which stays until a sweep has removed all of that. So the next sweep completes one that was
/// interrupted. Keys name a stream only by its hash, so a sweep reads all letters, items and subscriptions, once for all its grains.
/// </remarks>
internal sealed class ClearedGrains(IGranaryClient client, IOptions<ClusterOptions> cluster, IServiceProvider services)
{
    private const int Concurrency = 32;

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly string _markers = $"{OrleansKeys.Changes(cluster.Value.ServiceId)}cleared/";

    public StoreWrite MarkerOf(GrainId grain, Bytes state) => StoreWrite.Put(KeyOf(grain), state) with { Claims = [KeyOf(grain)] };

    public async Task Sweep(CancellationToken cancellationToken)
    {
        var any = await client.RangeAsync(KeyRange.Prefix(_markers), new RangeOptions { Limit = 1, OmitsCount = true }, cancellationToken);
        if (any.KeyValues is [])
        {
            return;
        }

        // A later marker is left whole to its own clear, because the subscriptions show whose letters and items are whose.
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = Concurrency, CancellationToken = cancellationToken };
        foreach (var queues in services.GetKeyedServices<QueueServices>(KeyedService.AnyKey))
        {
            await SweepProvider(queues, grain => IsCleared(grain, any.Revision, cancellationToken), parallel);
        }

        var reminders = services.GetService<IReminderTable>() is null ? null : new Reminders(services);
        await Parallel.ForEachAsync(client.ReadCurrent(KeyRange.Prefix(_markers), cancellationToken), parallel, async (marker, token) =>
        {
            var grain = GrainId.Parse(Uri.UnescapeDataString(marker.Key.ToString()[_markers.Length..]));
            if (reminders is not null && await IsCleared(grain, any.Revision, token))
            {
                await reminders.RemoveAll(grain);
            }

            var isSwept = When.ModRevision(marker.Key) < any.Revision + 1;
            await _batcher.Write(new StoreWrite(marker.Key, ValueBytes: 0, Op.Delete(marker.Key)) { If = [isSwept] }, token);
        });
    }

    private async Task SweepProvider(QueueServices queues, Func<GrainId, Task<bool>> isCleared, ParallelOptions parallel)
    {
        var token = parallel.CancellationToken;
        var records = services.GetRequiredKeyedService<SubscriptionLookup>(queues.Name).PubSub;
        var letters = new DeadLetters(queues);
        await Parallel.ForEachAsync(letters.ListAsync(token), parallel, async (letter, _) =>
        {
            var subscription = Array.Find(await SubscriptionsOf(letter.StreamId), one => one.Id == letter.SubscriptionId);
            if (subscription is not null && await isCleared(subscription.Subscriber))
            {
                await letters.DeleteAsync(letter.Id, token);
            }
        });
        await Parallel.ForEachAsync(queues.Scheduled.ReadAll(token), parallel, async (item, _) =>
        {
            var subscriptions = await SubscriptionsOf(item.Entry.Stream);
            var areCleared = await Task.WhenAll(subscriptions.Select(one => isCleared(one.Subscriber)));
            if (areCleared is not [] && areCleared.All(static one => one))
            {
                await queues.Scheduled.Delete(item.Stored, item.Entry, token);
            }
        });
        await Parallel.ForEachAsync(StreamsOf(records, token), parallel, async (grain, _) =>
        {
            foreach (var (stream, subscription, subscriber) in await records.ConsumersOf(grain))
            {
                await (await isCleared(subscriber) ? records.RemoveSubscription(stream, subscription) : Task.CompletedTask);
            }
        });

        async Task<Subscription[]> SubscriptionsOf(StreamId stream) =>
            [.. await records.FindImplicit(stream), .. (await records.ReadExplicit(stream, [], knownVersion: 0, token)).Found];
    }

    private async IAsyncEnumerable<GrainId> StreamsOf(PubSubRecords records, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var storage = $"{OrleansKeys.Storage(cluster.Value.ServiceId)}{Uri.EscapeDataString(records.StorageName)}/";
        var prefix = $"{storage}{PubSubRecords.StateName}/";
        await foreach (var state in client.ReadCurrent(KeyRange.Prefix(prefix + records.GrainIdPrefix), cancellationToken))
        {
            if (state.Key.ToString() is var key && key.EndsWith(StoredStates.Suffix, StringComparison.Ordinal))
            {
                yield return GrainId.Parse(key[prefix.Length..^StoredStates.Suffix.Length]);
            }
        }
    }

    // A grain that has stored its state again keeps what it has.
    private async Task<bool> IsCleared(GrainId grain, long revision, CancellationToken cancellationToken) =>
        await _batcher.Get(KeyOf(grain), cancellationToken) is { } marker && marker.ModRevision <= revision
        && await _batcher.Get(marker.Value, cancellationToken) is null;

    private Bytes KeyOf(GrainId grain) => _markers + Uri.EscapeDataString($"{grain}");

    // The service stops a reminder's timer too. Orleans' own client works only in the turn of a grain.
    private sealed class Reminders(IServiceProvider services) : GrainServiceClient<IReminderService>(services)
    {
        public async Task RemoveAll(GrainId grain)
        {
            var service = GetGrainService(grain);
            foreach (var reminder in await service.GetReminders(grain))
            {
                await service.UnregisterReminder(reminder);
            }
        }
    }
}
