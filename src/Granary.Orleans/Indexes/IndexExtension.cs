using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Indexes;

/// <summary>Adds the changes of a state's index entries to the txn that changes it.</summary>
internal sealed class IndexExtension(IEnumerable<StateIndex> indexes, IndexKeys keys, IndexEntries entries) : IStateExtension
{
    // Replacing all of them then stays within the servers' default limit for a txn, with the state's chunks and its outbox.
    private const int MaxValues = 50;

    private readonly Dictionary<Type, StateIndex[]> _ofType =
        indexes.GroupBy(static index => index.StateType).ToDictionary(static type => type.Key, static type => type.ToArray());

    // By a grain's state object. It saves the read of the replaced state, from an activation's second write on.
    private readonly ConditionalWeakTable<object, StoredValues> _written = [];

    public IFurtherOperations? Begin<T>(StateChange<T> change)
    {
        if (change.Kind is ChangeKind.Move or ChangeKind.Placeholder || !_ofType.TryGetValue(typeof(T), out var all))
        {
            return null;
        }

        object? state = change.Kind == ChangeKind.Clear ? null : change.State.State;
        var values = Array.ConvertAll(all, index => index.ValuesOf(state));
        var count = values.Sum(static ofIndex => ofIndex.Count);
        return count <= MaxValues
            ? new EntryChanges<T>(keys, entries, _written, all, values, change)
            : throw new ArgumentException($"The state of {change.Grain} has {count} indexed values, and the limit is {MaxValues}.");
    }

    private sealed record StoredValues(Bytes Key, string? ETag, Dictionary<string, object>[] Values);

    private sealed class EntryChanges<T>(
        IndexKeys keys, IndexEntries entries, ConditionalWeakTable<object, StoredValues> written, StateIndex[] indexes,
        Dictionary<string, object>[] values, StateChange<T> change) : IFurtherOperations
    {
        private readonly List<(StateIndex Index, string Encoded, object Value)> _claims = [];

        public bool MustHappenOnce => false;

        public async Task<StoreWrite> Prepare(CancellationToken cancellationToken)
        {
            var replaced = await ReadReplaced(cancellationToken);
            List<Operation> operations = [];
            List<(StateIndex Index, string Encoded)> outdated = [];
            var bytes = 0;
            for (var i = 0; i < indexes.Length; i++)
            {
                var index = indexes[i];
                var before = replaced?[i] ?? [];
                foreach (var (encoded, value) in values[i].Where(one => !before.ContainsKey(one.Key)))
                {
                    operations.Add(Op.Put(EntryOf(index, encoded), default));
                    if (index.IsUnique)
                    {
                        _claims.Add((index, encoded, value));
                    }
                }

                outdated.AddRange(before.Keys.Except(values[i].Keys).Select(encoded => (index, encoded)));
                index.MarkWritten();
            }

            // A state from before the index may have more values. Their readers remove the rest of its entries.
            operations.AddRange(outdated.Take(MaxValues).Select(entry => Op.Delete(EntryOf(entry.Index, entry.Encoded))));
            Bytes[] claims = [.. _claims.Select(claim => keys.Entries(claim.Index, claim.Encoded))];
            return new StoreWrite(change.Key, bytes, [.. operations])
            {
                If = Array.ConvertAll(claims, static claim => When.Version(KeyRange.Prefix(claim)) == 0),
                Claims = claims,
            };

            Bytes EntryOf(StateIndex index, string encoded)
            {
                var entry = keys.Entry(index, encoded, change.Key);
                bytes += 2 * entry.Length;
                return entry;
            }
        }

        // Without a holder, the entry was outdated or has been released.
        public async Task<bool> ResolveConflict(CancellationToken cancellationToken)
        {
            foreach (var (index, encoded, value) in _claims)
            {
                if (await entries.FindOtherHolder(index, encoded, change.Key, cancellationToken) is { } holder)
                {
                    throw new UniqueIndexException(index, value, holder);
                }
            }

            return _claims.Count > 0;
        }

        public void OnStored(string? etag) => written.AddOrUpdate(change.State, new StoredValues(change.Key, etag, values));

        private static Dictionary<string, object> ValuesOrNone(StateIndex index, GranaryGrainStorage storage, KeyValue? stored)
        {
            try
            {
                return index.ValuesOf(index.Deserialize(storage, stored));
            }
            catch (Exception exception) when (exception is not OutOfMemoryException)
            {
                // The index has never taken this state, and the grain must be able to replace it.
                return [];
            }
        }

        // If the stored state is not that of the ETag, the txn fails anyway.
        private async ValueTask<Dictionary<string, object>[]?> ReadReplaced(CancellationToken cancellationToken)
        {
            if (change.State.ETag is not { } etag)
            {
                return null;
            }

            if (written.TryGetValue(change.State, out var known) && known.ETag == etag && known.Key == change.Key)
            {
                return known.Values;
            }

            var stored = await change.Storage.Read(change.Key, cancellationToken);
            return Array.ConvertAll(indexes, index => ValuesOrNone(index, change.Storage, stored));
        }
    }
}
