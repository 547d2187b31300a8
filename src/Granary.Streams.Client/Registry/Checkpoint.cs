using System.Text.Json;
using System.Text.Json.Serialization;
using Granary.Protos;

namespace Granary.Streams.Registry;

/// <summary>The progress of a partition. A checkpoint never becomes false, so an outdated one only causes redelivery.</summary>
/// <param name="Revision">The checkpoint covers the subscriptions whose epoch is before this revision.</param>
/// <param name="Next">All events before this revision are acknowledged, except by the subscribers in <paramref name="Lagging"/>.</param>
/// <param name="Lagging">The subscribers that have an earlier unacknowledged revision.</param>
internal sealed record Checkpoint(long Revision, long Next, LaggingSubscriber[] Lagging)
{
    private const int MaxBytes = 32 << 10;
    private const int EntryBytes = 40;

    /// <summary>A gap of an implicit subscription that neither the application nor an operator has dealt with.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public OpenGap? Gap { get; init; }

    /// <exception cref="JsonException">The value is not a checkpoint of this store.</exception>
    public static Checkpoint Parse(KeyValue pair)
    {
        var checkpoint = JsonSerializer.Deserialize(pair.Value.Span, RegistryJson.Default.Checkpoint);
        var isValid = checkpoint is { Next: > 0 } && checkpoint.Next <= pair.ModRevision
            && checkpoint.Lagging.All(static one => one is { Id.Length: > 0, Next: > 0 });
        return isValid ? checkpoint! : throw new JsonException("Its revisions are not those of this store.");
    }

    /// <summary>Lists the subscribers that lag most. If too many lag, <see cref="Next"/> is lowered to cover the rest.</summary>
    public static Checkpoint Of(long revision, IEnumerable<LaggingSubscriber> subscribers)
    {
        List<LaggingSubscriber> listed = [];
        var bytes = 0;
        foreach (var subscriber in subscribers.Where(one => one.Next < revision).OrderBy(static one => one.Next))
        {
            bytes += EntryBytes + (2 * subscriber.Id.Length);
            if (bytes > MaxBytes)
            {
                return new Checkpoint(revision, subscriber.Next, [.. listed]);
            }

            listed.Add(subscriber);
        }

        return new Checkpoint(revision, revision, [.. listed]);
    }

    /// <summary>Returns the revision at which an explicit subscription continues.</summary>
    public long NextOf(Subscription subscription)
    {
        var id = subscription.Id.ToByteArray();
        var next = Array.Find(Lagging, one => one.Id.AsSpan().SequenceEqual(id))?.Next ?? Next;
        return subscription.Epoch < Revision ? Math.Max(subscription.Start, next) : subscription.Start;
    }
}

/// <summary>A subscriber's first unacknowledged revision.</summary>
/// <param name="Id">The ID of an explicit subscription, or for an implicit one the part of the key that names the grain.</param>
internal sealed record LaggingSubscriber(byte[] Id, long Next);

/// <summary>The revisions in which a grain may have lost all its keys, so that no event names it.</summary>
/// <param name="Next">The first revision after the gap.</param>
internal sealed record OpenGap(long Revision, long Next, bool IsReset);
