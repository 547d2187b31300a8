using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Checks entries against their states.</summary>
/// <remarks>
/// A silo without the index leaves the entries of the states that it changes. So an entry is only a hint: every reader checks it, and
/// removes it if it is outdated.
/// </remarks>
internal sealed class IndexEntries(IGranaryClient client, IndexKeys keys, StoredStates states)
{
    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);

    /// <summary>Returns an entry's state as of the revision at which the entry was read; null if it did not have the value.</summary>
    /// <exception cref="CompactedException">The state has changed since, and that revision is gone.</exception>
    public async Task<(StateAddress Address, object State)?> Resolve(
        StateIndex index, Bytes entry, long revision, CancellationToken cancellationToken)
    {
        var (value, key) = keys.Parse(index, entry);
        if (states.Parse(key) is not { } address)
        {
            return null;
        }

        // The current state comes with a batch of other reads.
        var stored = await address.Storage.Read(key, cancellationToken);
        if (stored is null || stored.ModRevision > revision)
        {
            stored = await address.Storage.ReadAt(key, revision, cancellationToken);
        }

        if (index.Deserialize(address.Storage, stored) is { } state && index.ValuesOf(state).ContainsKey(value))
        {
            return (address, state);
        }

        var removal = new StoreWrite(key, entry.Length, Op.Delete(entry)) { If = [When.ModRevision(key) == (stored?.ModRevision ?? 0)] };
        await _batcher.Write(removal, cancellationToken);
        return null;
    }

    /// <summary>Returns another grain whose state has a value, or null.</summary>
    public async Task<GrainId?> FindOtherHolder(StateIndex index, string value, Bytes state, CancellationToken cancellationToken)
    {
        var own = keys.Entry(index, value, state);
        var first = new RangeOptions { Limit = 100, KeysOnly = true };
        while (true)
        {
            try
            {
                var read = await client.RangeAsync(KeyRange.Prefix(keys.Entries(index, value)), first, cancellationToken);
                foreach (var entry in read.KeyValues)
                {
                    if (await Resolve(index, entry.Key, read.Revision, cancellationToken) is var (holder, _) && entry.Key != own)
                    {
                        return holder.Grain;
                    }
                }

                return null;
            }
            catch (CompactedException)
            {
                // The next read has a newer revision.
            }
        }
    }
}
