using Granary.Benchmarks.Comparisons;
using Granary.Orleans;
using Orleans.Streams;

namespace Granary.Benchmarks.Providers;

internal interface IPublishingGrain : IGrainWithStringKey
{
    Task WriteAndPublish(bool usesOutbox);
}

/// <summary>Publishes to a stream of its own, which has no subscriber.</summary>
internal sealed class PublishingGrain(GranaryOutbox outbox) : Grain<ComparedState>, IPublishingGrain
{
    public async Task WriteAndPublish(bool usesOutbox)
    {
        // The grains share a hundred streams, because Orleans registers each stream at its first item.
        var key = this.GetPrimaryKeyString();
        var stream = this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<string>("published", key[^2..]);
        State.Bytes = ClientLoad.Value;
        if (usesOutbox)
        {
            outbox.Add(stream, key);
        }

        await WriteStateAsync();
        await (usesOutbox ? Task.CompletedTask : stream.OnNextAsync(key));
    }
}
