using System.Globalization;
using Granary.Client;
using Granary.Orleans.Batching;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Handlers;

/// <summary>The keys that say up to which item a handler's subscription has taken effect.</summary>
/// <remarks>
/// <para>
/// Invariant: an item has taken effect if its entry is gone, or if it or a later item is acknowledged. A txn that handles items requires
/// that neither holds for the first of them. The queue's silo deletes an acknowledgement after its entry, or after a newer one is stored.
/// </para>
/// <para>The position is in the key, so a deletion that is late cannot remove a newer acknowledgement.</para>
/// </remarks>
internal sealed class Acknowledgements(QueueServices services, int queue, StreamId stream, Guid subscription)
{
    private static readonly RangeOptions KeysOnly = new() { KeysOnly = true };

    private readonly string _prefix = services.Keys.Acknowledgements(queue, stream, subscription);

    /// <param name="entry">The key of the first item's entry.</param>
    /// <param name="first">The first item that the txn handles.</param>
    /// <param name="last">The last one.</param>
    /// <param name="endsMessage">Whether that is the last of its message. The queue's next silo then skips that message.</param>
    public StoreWrite Write(Bytes entry, ItemAddress first, ItemAddress last, bool endsMessage)
    {
        StoredPosition[] positions = endsMessage ? [new StoredPosition(subscription, last.Revision, last.Index)] : [];
        return StoreWrite.Put(KeyOf(last), services.Serializer.SerializeToArray(new StoredCheckpoint(stream, positions))) with
        {
            If = [When.Exists(entry), When.Version(From(first)) == 0],
            Claims = [_prefix],
        };
    }

    /// <summary>Returns an item up to which all have taken effect, or null if <paramref name="first"/> has not.</summary>
    public async Task<ItemAddress?> Read(Bytes entry, ItemAddress first)
    {
        var read = await services.Client.Txn().If(When.Exists(entry)).Then(Op.Range(From(first), KeysOnly)).CommitAsync();
        if (!read.HasSucceeded)
        {
            return first;
        }

        return read.Results[0].Range!.KeyValues is [.., var last] ? Acknowledgement.Parse(last.Key)?.Item : null;
    }

    private string KeyOf(ItemAddress item) => $"{_prefix}{item.Revision:x16}.{item.Index:x8}";

    private KeyRange From(ItemAddress item) => KeyRange.Between(KeyOf(item), KeyRange.Prefix(_prefix).End);
}

/// <summary>One key of <see cref="Acknowledgements"/>.</summary>
internal sealed record Acknowledgement(Bytes Key, Guid Subscription, ItemAddress Item)
{
    /// <summary>Returns null for another key.</summary>
    public static Acknowledgement? Parse(Bytes key) =>
        key.ToString().Split('/', '.') is [.., "acks", _, var id, var revision, var index]
        && Guid.TryParseExact(id, "N", out var subscription)
        && long.TryParse(revision, NumberStyles.AllowHexSpecifier, null, out var itemRevision)
        && int.TryParse(index, NumberStyles.AllowHexSpecifier, null, out var itemIndex)
            ? new Acknowledgement(key, subscription, new ItemAddress(itemRevision, itemIndex))
            : null;
}

/// <summary>The revision of an item's entry, and its position in there.</summary>
[GenerateSerializer, Immutable, Alias("Granary.ItemAddress")]
internal readonly record struct ItemAddress([property: Id(0)] long Revision, [property: Id(1)] int Index);
