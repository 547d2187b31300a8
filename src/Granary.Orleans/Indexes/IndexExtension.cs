using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Adds the changes of a state's index entries to the txn that changes it.</summary>
internal sealed class IndexExtension(IEnumerable<StateIndex> indexes, IServiceProvider services) : IStateExtension
{
    private readonly ConcurrentDictionary<Type, StateIndex[]> _ofType = new();
    private readonly ConcurrentDictionary<(Type, GrainType, string, string), bool> _recognizable = new();

    // By a grain's state object. It saves the read of the replaced state, from an activation's second write on.
    private readonly ConditionalWeakTable<object, StoredValues> _written = [];

    private IndexKeys Keys => field ??= services.GetRequiredService<IndexKeys>();

    private IndexEntries Entries => field ??= services.GetRequiredService<IndexEntries>();

    private IndexReader Reader => field ??= services.GetRequiredService<IndexReader>();

    private StateContents Contents => field ??= services.GetRequiredService<StateContents>();

    private StoredStates States => field ??= services.GetRequiredService<StoredStates>();

    private WriteMark Mark => field ??= services.GetRequiredService<StateFollower>().Mark;

    // The follower indexes the other kinds of change, as it does those of a foreign writer.
    public IFurtherOperations? Begin<T>(StateChange<T> change)
    {
        var covering = _ofType.GetOrAdd(typeof(T), static (type, all) => [.. all.Where(index => index.MayCover(type))], indexes);
        if (change.Kind is ChangeKind.Move or ChangeKind.Placeholder || covering is [])
        {
            return null;
        }

        object? state = change.Kind == ChangeKind.Clear ? null : change.State.State;
        var values = Array.ConvertAll(covering, index => index.ValuesOf(state));
        var count = values.Sum(static ofIndex => ofIndex.Count);
        if (count > StateIndex.MaxValues)
        {
            throw new ArgumentException(
                $"The state of {change.Grain} has {count} indexed values, and the limit is {StateIndex.MaxValues}.");
        }

        return count == 0 || IsRecognizable(change)
            ? new EntryChanges<T>(this, covering, values, change)
            : throw new ArgumentException(
                $"The {covering[0]} could not tell the type of the stored state '{change.StateName}' of {change.Grain}. Declare that " +
                "state with [PersistentState] in the grain's constructor, or store it with the default serializer.");
    }

    private bool IsRecognizable<T>(StateChange<T> change)
    {
        var folder = (typeof(T), change.Grain.Type, change.Storage.Name, change.StateName);
        if (!_recognizable.TryGetValue(folder, out var isRecognizable))
        {
            var sample = change.Storage.Serialize(change.State.State);
            _recognizable[folder] = isRecognizable = Contents.TypeOf(States.Parse(change.Key)!, sample) is not null;
        }

        return isRecognizable;
    }

    private sealed record StoredValues(Bytes Key, string? ETag, Dictionary<string, object>[] Values);

    private sealed class EntryChanges<T>(
        IndexExtension owner, StateIndex[] indexes, Dictionary<string, object>[] values, StateChange<T> change) : IFurtherOperations
    {
        private readonly List<(StateIndex Index, string Encoded, object Value)> _claims = [];

        public bool MustHappenOnce => false;

        public async Task<StoreWrite> Prepare(CancellationToken cancellationToken)
        {
            var (replaced, isReadable) = await ReadReplaced(cancellationToken);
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
                    if (index.IsExclusive(encoded))
                    {
                        _claims.Add((index, encoded, value));
                    }
                }

                outdated.AddRange(before.Keys.Except(values[i].Keys).Select(encoded => (index, encoded)));
            }

            await Task.WhenAll(_claims.Select(claim => CheckForeignHolders(claim.Index, claim.Encoded, claim.Value, cancellationToken)));
            operations.AddRange(outdated.Take(StateIndex.MaxValues).Select(entry => Op.Delete(EntryOf(entry.Index, entry.Encoded))));
            Bytes[] claims = [.. _claims.Select(claim => owner.Keys.Entries(claim.Index, claim.Encoded))];

            // Without the mark, the followers remove the entries that this write has left.
            var isExact = isReadable && outdated.Count <= StateIndex.MaxValues;
            return new StoreWrite(change.Key, bytes, [.. operations])
            {
                If = Array.ConvertAll(claims, static claim => When.Version(KeyRange.Prefix(claim)) == 0),
                Claims = claims,
                Mark = isExact && change.Kind != ChangeKind.Clear ? owner.Mark : null,
            };

            Bytes EntryOf(StateIndex index, string encoded)
            {
                var entry = owner.Keys.Entry(index, encoded, change.Key);
                bytes += 2 * entry.Length;
                return entry;
            }
        }

        // Without a holder, the entry was outdated or has been released.
        public async Task<bool> ResolveConflict(CancellationToken cancellationToken)
        {
            foreach (var (index, encoded, value) in _claims)
            {
                if (await owner.Entries.FindOtherHolder(index, encoded, change.Key, cancellationToken) is { } holder)
                {
                    throw new UniqueIndexException(index, value, holder);
                }
            }

            return _claims.Count > 0;
        }

        public void OnStored(string? etag) => owner._written.AddOrUpdate(change.State, new StoredValues(change.Key, etag, values));

        // The txn's condition covers the holders that have an entry.
        private async Task CheckForeignHolders(StateIndex index, string encoded, object value, CancellationToken cancellationToken)
        {
            foreach (var state in await owner.Reader.SuspectedHolders(index, encoded, change.Key, cancellationToken))
            {
                if (await owner.Entries.ValueOf(index, encoded, state, cancellationToken) is not null)
                {
                    throw new UniqueIndexException(index, value, owner.States.Parse(state)!.Grain);
                }
            }
        }

        // If the stored state is not that of the ETag, the txn fails anyway.
        private async ValueTask<(Dictionary<string, object>[]? Values, bool IsReadable)> ReadReplaced(CancellationToken cancellationToken)
        {
            if (change.State.ETag is not { } etag)
            {
                return (null, true);
            }

            if (owner._written.TryGetValue(change.State, out var known) && known.ETag == etag && known.Key == change.Key)
            {
                return (known.Values, true);
            }

            var stored = await change.Storage.Read(change.Key, cancellationToken);
            var replaced = await owner.Contents.ValuesOf(indexes, owner.States.Parse(change.Key)!, stored, revision: 0, cancellationToken);
            return (Array.ConvertAll(replaced, static one => one.Values), !replaced[0].IsUnreadable);
        }
    }
}
