namespace Granary.Streams.Registry;

/// <summary>The progress of a partition. A checkpoint never becomes false, so an outdated one only causes redelivery.</summary>
/// <param name="Revision">The checkpoint covers the subscriptions whose epoch is before this revision.</param>
/// <param name="Next">All events before this revision are acknowledged, except by the subscribers in <paramref name="Lagging"/>.</param>
/// <param name="Lagging">The subscribers that have an earlier unacknowledged revision.</param>
internal sealed record Checkpoint(long Revision, long Next, LaggingSubscriber[] Lagging)
{
    private const int MaxBytes = 32 << 10;
    private const int EntryBytes = 40;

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
