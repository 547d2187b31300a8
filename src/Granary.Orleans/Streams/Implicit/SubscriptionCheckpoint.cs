using System.Globalization;
using Granary.Client;

namespace Granary.Orleans.Streams.Implicit;

/// <summary>The stored position of a subscription: a revision, and the number of keys under its prefix at that revision.</summary>
/// <remarks>
/// Writes to other keys leave a checkpoint behind, so a compaction can pass it although nothing was missed. The count distinguishes that
/// from a gap: if no key is newer than the checkpoint and there are as many as before, none of them was changed or deleted.
/// The count has a key of its own, because earlier releases parse the revision's value. They do not update the count, so it is valid
/// only if both keys were written together.
/// </remarks>
internal sealed class SubscriptionCheckpoint(IGranaryClient client, string serviceId, ImplicitSubscription subscription)
{
    private readonly string _key = ImplicitSubscription.CheckpointPrefix(serviceId)
        + Uri.EscapeDataString(subscription.Type.ToString()!) + "/" + Uri.EscapeDataString(subscription.Prefix);

    // The mod revision of the key, or 0 if it does not exist yet.
    private long _modRevision;

    /// <summary>All changes up to this revision have been delivered.</summary>
    public long Revision { get; private set; }

    /// <summary>The number of keys at <see cref="Revision"/>; null if it is unknown.</summary>
    public long? KeyCount { get; private set; }

    /// <summary>Whether the store was reset since the last save.</summary>
    public bool IsDiscarded { get; private set; }

    private string CountKey => _key + "/count";

    /// <summary>Reads the checkpoint. Returns false if there is none.</summary>
    public async Task<bool> TryLoad(CancellationToken cancellationToken)
    {
        if (await client.GetAsync(_key, cancellationToken) is not { } stored)
        {
            return false;
        }

        Revision = Parse(stored.Value);
        _modRevision = stored.ModRevision;
        var count = await client.GetAsync(CountKey, cancellationToken);
        KeyCount = count?.ModRevision == _modRevision ? Parse(count.Value) : await CountKeys(cancellationToken);
        return true;
    }

    /// <summary>Writes the checkpoint. Returns false if the stored one has changed since this instance last read or wrote it.</summary>
    public async Task<bool> TrySave(long revision, long? keyCount)
    {
        var saved = await client.Txn()
            .If(When.ModRevision(_key) == _modRevision)
            .Then(Put(_key, revision), keyCount is { } count ? Put(CountKey, count) : Op.Delete(CountKey))
            .CommitAsync();
        if (saved.HasSucceeded)
        {
            Revision = revision;
            KeyCount = keyCount;
            _modRevision = saved.Revision;
            IsDiscarded = false;
        }

        // A store that has gone back is no conflict with another activation. The watch reports it next.
        return saved.HasSucceeded || saved.Revision < _modRevision;
    }

    /// <summary>Prepares to overwrite whatever checkpoint a restored or replaced store has. It says nothing about the grains.</summary>
    public async Task Discard()
    {
        _modRevision = (await client.GetAsync(_key))?.ModRevision ?? 0;
        KeyCount = null;
        IsDiscarded = true;
    }

    private static long Parse(Bytes value) => long.Parse(value.Span, CultureInfo.InvariantCulture);

    private static Operation Put(string key, long value) => Op.Put(key, value.ToString(CultureInfo.InvariantCulture));

    private async Task<long?> CountKeys(CancellationToken cancellationToken)
    {
        try
        {
            var options = new RangeOptions { CountOnly = true, Revision = Revision };
            return (await client.RangeAsync(KeyRange.Prefix(subscription.Prefix), options, cancellationToken)).Count;
        }
        catch (CompactedException)
        {
            return null;
        }
    }
}
