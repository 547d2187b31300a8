using System.Collections.Concurrent;
using Google.Protobuf;
using Granary.Streams.Registry;
using Orleans.Runtime;

namespace Granary.Streams.Delivery;

/// <summary>What a silo has found that it cannot deliver, and that no subscription's state shows. It is thread-safe.</summary>
internal sealed class DroppedChanges
{
    // A few examples suffice, and a client can cause any number.
    private const int MaxExamples = 16;

    /// <summary>The streams of implicit subscriptions whose names are no keys of the grain type.</summary>
    public ConcurrentDictionary<StreamId, GrainType> UnfitStreams { get; } = new();

    /// <summary>The keys among the subscriptions whose values are invalid.</summary>
    public ConcurrentDictionary<ByteString, bool> InvalidKeys { get; } = new();

    /// <summary>The subscriptions that have vanished in a compacted revision, until their grains subscribe again.</summary>
    public ConcurrentDictionary<(GrainId Grain, StreamId Stream), bool> Ended { get; } = new();

    public void AddUnfit(StreamId stream, GrainType type)
    {
        if (UnfitStreams.Count >= MaxExamples)
        {
            UnfitStreams.TryRemove(UnfitStreams.FirstOrDefault());
        }

        UnfitStreams[stream] = type;
    }

    /// <summary>Records the new content of a key among the subscriptions.</summary>
    public void Update(ByteString key, Subscription? subscription, bool hasValue)
    {
        InvalidKeys.TryRemove(key, out _);
        if (subscription is not null)
        {
            Ended.TryRemove((subscription.Grain, subscription.Stream), out _);
        }
        else if (hasValue)
        {
            InvalidKeys[key] = true;
        }
    }
}
