using System.Collections.Concurrent;
using Granary.Client;
using Granary.Orleans.Activations;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Prepares the changes of a state's index entries, for the txn that changes it. It is thread-safe.</summary>
internal sealed class IndexWriter(
    IndexKeys keys, IndexEntries entries, IndexReader reader, StateContents contents, StoredStates states, StateFollower follower)
{
    private readonly ConcurrentDictionary<(StateRules, GrainType, string, string), bool> _recognizable = new();

    /// <exception cref="UniqueIndexException">A writer without the index has given one of the values to another state.</exception>
    public async Task<IndexUpdate> Prepare(
        TrackedState state, string? etag, IndexedValues values, bool isClear, CancellationToken cancellationToken)
    {
        Bytes key = state.Key;
        if (values.Count > 0)
        {
            RequireRecognizable(state, values.Indexes[0]);
        }

        var (replaced, isReadable) = await ReadReplaced(state, etag, cancellationToken);
        List<Bytes> added = [];
        List<Bytes> outdated = [];
        List<UniqueClaim> claims = [];
        foreach (var (i, index) in values.Indexes.Index())
        {
            foreach (var (encoded, value) in values.Except(replaced, i))
            {
                added.Add(keys.Entry(index, encoded, key));
                if (index.IsExclusive(encoded))
                {
                    claims.Add(new UniqueClaim(index, encoded, value, keys.Entries(index, encoded)));
                }
            }

            outdated.AddRange(replaced?.Except(values, i).Select(value => keys.Entry(index, value.Key, key)) ?? []);
        }

        await Task.WhenAll(claims.Select(claim => CheckForeignHolders(claim, key, cancellationToken)));

        // Without the mark, the followers remove the entries that this write has left.
        var isExact = isReadable && outdated.Count <= StateIndex.MaxValues;
        outdated = [.. outdated.Take(StateIndex.MaxValues)];
        var bytes = added.Concat(outdated).Sum(static entry => entry.Length) + claims.Sum(static claim => 2 * claim.Prefix.Length);
        var write = new StoreWrite(key, bytes, [.. added.Select(static one => Op.Put(one, default)), .. outdated.Select(Delete)])
        {
            If = [.. claims.Select(static claim => When.Version(KeyRange.Prefix(claim.Prefix)) == 0)],
            Claims = [.. claims.Select(static claim => claim.Prefix)],
            Mark = isExact && !isClear ? follower.Mark : null,
        };
        return new IndexUpdate(write, claims);

        static Operation Delete(Bytes entry) => Op.Delete(entry);
    }

    /// <summary>Returns whether a txn that has failed although its ETag matched is worth repeating.</summary>
    /// <exception cref="UniqueIndexException">Another state has one of its values.</exception>
    public async Task<bool> ResolveConflict(IndexUpdate update, CancellationToken cancellationToken)
    {
        foreach (var claim in update.Claims)
        {
            if (await entries.FindOtherHolder(claim.Index, claim.Encoded, update.Write.Key, cancellationToken) is { } holder)
            {
                throw new UniqueIndexException(claim.Index, claim.Value, holder);
            }
        }

        // Without a holder, the entry was outdated or has been released.
        return update.Claims.Count > 0;
    }

    private void RequireRecognizable(TrackedState state, StateIndex index)
    {
        var folder = (state.Rules, state.Grain.Type, state.Storage.Name, state.Name);
        if (!_recognizable.TryGetValue(folder, out var isRecognizable))
        {
            _recognizable[folder] = isRecognizable = contents.TypeOf(states.Parse(state.Key)!, state.Serialize()) is not null;
        }

        if (!isRecognizable)
        {
            throw new ArgumentException(
                $"The {index} could not tell the type of the stored state '{state.Name}' of {state.Grain}. Declare that state with " +
                "[PersistentState] in the grain's constructor, or store it with the default serializer.");
        }
    }

    // The txn's condition covers the holders that have an entry.
    private async Task CheckForeignHolders(UniqueClaim claim, Bytes own, CancellationToken cancellationToken)
    {
        foreach (var state in await reader.SuspectedHolders(claim.Index, claim.Encoded, own, cancellationToken))
        {
            if (await entries.ValueOf(claim.Index, claim.Encoded, state, cancellationToken) is not null)
            {
                throw new UniqueIndexException(claim.Index, claim.Value, states.Parse(state)!.Grain);
            }
        }
    }

    // If the stored state is not that of the ETag, the txn fails anyway.
    private async ValueTask<(IndexedValues? Values, bool IsReadable)> ReadReplaced(
        TrackedState state, string? etag, CancellationToken cancellationToken)
    {
        if (etag is null || state.Indexed.ETag == etag)
        {
            return (etag is null ? null : state.Indexed.Values, true);
        }

        var (indexes, key) = (state.Rules.Indexes, state.Key);
        var stored = await state.Storage.Read(key, cancellationToken);
        var replaced = await contents.ValuesOf(indexes, states.Parse(key)!, stored, revision: 0, cancellationToken);
        return (new IndexedValues(indexes, Array.ConvertAll(replaced, static one => one.Values)), !replaced[0].IsUnreadable);
    }
}

/// <summary>The part of a txn that changes a state's entries, and the unique values that it takes.</summary>
internal sealed record IndexUpdate(StoreWrite Write, List<UniqueClaim> Claims);

internal sealed record UniqueClaim(StateIndex Index, string Encoded, object Value, Bytes Prefix);
