using System.Collections.Concurrent;
using System.Security.Cryptography;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Expiry;
using Granary.Orleans.Indexes;
using Granary.Orleans.Storage;
using Orleans.Runtime;

namespace Granary.Orleans.Activations;

/// <summary>Prepares the changes of a state's index entries, for the txn that changes it. It is thread-safe.</summary>
/// <remarks>
/// A claim reads which foreign writes may have its value, and its txn requires that the value has no entry. Another definition of the
/// index has other entries, so the txn also requires that no such definition has given out a value since that read.
/// </remarks>
internal sealed class IndexWriter(
    IGranaryClient client, IndexKeys keys, IndexEntries entries, IndexReader reader, IndexDefinitions definitions, StateContents contents,
    StoredStates states, StateFollower follower, ExpiredStates expired)
{
    /// <summary>Each further attempt needs a unique value to have been released, or another definition to have given one out.</summary>
    public const int MaxAttempts = 10;

    // A txn can put a key only once, so the claims of a batch spread over this many.
    private const int ClaimKeys = 256;

    private readonly ConcurrentDictionary<(StateRules, GrainType, string, string), bool> _recognizable = new();

    /// <exception cref="UniqueIndexException">A writer without the index has given one of the values to another state.</exception>
    /// <exception cref="IndexNotReadyException">Another state may have one of the unique values.</exception>
    public async Task<IndexUpdate> Prepare(
        TrackedState state, string? etag, IndexedValues values, bool isMarked, CancellationToken cancellationToken)
    {
        Bytes key = state.Key;
        if (values.Count > 0)
        {
            RequireRecognizable(state, values.Indexes[0]);
        }

        var (replaced, isReadable, isRejected) = await ReadReplaced(state, etag, cancellationToken);
        var folders = Array.ConvertAll(values.Indexes, static index => index.Folder);
        List<Bytes> added = [];
        List<Bytes> outdated = [];
        List<UniqueClaim> claims = [];
        foreach (var (i, index) in values.Indexes.Index())
        {
            foreach (var (encoded, value) in values.Except(replaced, i))
            {
                added.Add(folders[i].Entry(encoded, key));
                if (index.IsExclusive(encoded))
                {
                    claims.Add(new UniqueClaim(index, folders[i], encoded, value));
                }
            }

            outdated.AddRange(replaced?.Except(values, i).Select(value => folders[i].Entry(value.Key, key)) ?? []);
        }

        var reads = await Task.WhenAll(claims.Select(claim => CheckForeignHolders(claim, key, isRejected, cancellationToken)));

        // Without the mark, the followers remove the entries that this write has left.
        var isExact = isReadable && outdated.Count <= StateIndex.MaxValues;
        outdated = [.. outdated.Take(StateIndex.MaxValues)];
        var bytes = added.Concat(outdated).Sum(static entry => entry.Length) + claims.Sum(static claim => 2 * claim.Prefix.Length);
        var write = new StoreWrite(key, bytes, [.. added.Select(static one => Op.Put(one, default)), .. outdated.Select(Delete)])
        {
            If = [.. folders.Select(static folder => folder.Fence), .. claims.Select(static claim => claim.IsFree)],
            Claims = [.. claims.Select(static claim => claim.Prefix)],
            Mark = isExact && isMarked ? follower.Mark : null,
        };

        List<Condition> guards = [];
        foreach (var ofIndex in claims.Zip(reads).GroupBy(static one => one.First.Index, static one => one.Second))
        {
            var guard = Guard(ofIndex.Key, ofIndex.MinBy(static read => read.Entries.Revision)!, key);
            guards.AddRange(guard.If);
            write = write.With(guard);
        }

        return new IndexUpdate(write, values.Indexes, folders, claims, [.. guards]);

        static Operation Delete(Bytes entry) => Op.Delete(entry);
    }

    /// <summary>Returns whether a txn that has failed although its ETag matched is worth preparing again.</summary>
    /// <exception cref="UniqueIndexException">Another state has one of its values.</exception>
    /// <exception cref="IndexNotReadyException">Another definition of the index has come first in each attempt.</exception>
    public async Task<bool> ResolveConflict(IndexUpdate update, int attempt, CancellationToken cancellationToken)
    {
        var hasMoved = false;
        foreach (var (index, folder) in update.Indexes.Zip(update.Folders))
        {
            if (await StoreBatcher.Of(client).Get(folder.Departure, cancellationToken) is not null)
            {
                await definitions.Move(index, folder, cancellationToken);
                hasMoved = true;
            }
        }

        foreach (var claim in update.Claims)
        {
            if (await expired.FindLiveHolder(claim.Index, claim.Encoded, update.Write.Key, cancellationToken) is { } holder)
            {
                throw new UniqueIndexException(claim.Index, claim.Value, states.Parse(holder)!.Grain);
            }
        }

        if (update.Guards.Length > 0 && !(await client.Txn().If(update.Guards).CommitAsync(cancellationToken)).HasSucceeded)
        {
            if (attempt >= MaxAttempts)
            {
                throw new IndexNotReadyException(
                    $"The unique {update.Claims[0].Index} cannot check this value, because silos with another definition keep giving " +
                    "out values. Try again, or finish the deployment.");
            }

            await Task.Delay(RandomNumberGenerator.GetInt32(5 << attempt), cancellationToken);
        }

        // Without a holder, the entry was outdated or has been released.
        return attempt < MaxAttempts && (hasMoved || update.Claims.Count > 0);
    }

    // Requires that the read of a claim still holds: the index has not been dropped, and no other definition has given out a value.
    private StoreWrite Guard(StateIndex index, IndexRead read, Bytes state)
    {
        var all = KeyRange.Prefix(keys.AllClaims(index.StateType, index.Name));
        var own = KeyRange.Prefix(read.Folder.Claims);
        var after = read.Entries.Revision + 1;
        Bytes announcement = $"{read.Folder.Claims}{RandomNumberGenerator.GetInt32(ClaimKeys):x2}";
        return new StoreWrite(state, 6 * announcement.Length, Op.Put(announcement, default))
        {
            If =
            [
                When.CreateRevision(read.Folder.Record) == read.Record.CreateRevision,
                When.ModRevision(KeyRange.Between(all.Key, own.Key)) < after,
                When.ModRevision(KeyRange.Between(own.End, all.End)) < after,
            ],
            Claims = [announcement],
        };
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
    private async Task<IndexRead> CheckForeignHolders(UniqueClaim claim, Bytes own, bool isRejected, CancellationToken cancellationToken)
    {
        var read = await reader.ReadSuspects(claim.Index, claim.Encoded, isRejected ? own : default(Bytes?), cancellationToken);
        foreach (var key in read.Suspects.Select(entry => keys.Parse(claim.Index, entry).State).Where(key => key != own))
        {
            await expired.ClearIfExpired(claim.Index.StateType, key, cancellationToken);
            var state = await entries.ReadValues(claim.Index, key, cancellationToken);
            if (state.IsUnreadable || state.Values.ContainsKey(claim.Encoded))
            {
                throw new UniqueIndexException(claim.Index, claim.Value, states.Parse(key)!.Grain);
            }
        }

        return read;
    }

    private static IndexedValues? TryIndex(TrackedState state)
    {
        try
        {
            return IndexedValues.Of(state.Rules.Indexes, state.Content, state.Grain);
        }
        catch (ArgumentException)
        {
            // Each index is asked separately then.
            return null;
        }
    }

    // If the stored state is not that of the ETag, the txn fails anyway.
    private async ValueTask<(IndexedValues? Values, bool IsReadable, bool IsRejected)> ReadReplaced(
        TrackedState state, string? etag, CancellationToken cancellationToken)
    {
        if (etag is null || state.Indexed.ETag == etag)
        {
            return (etag is null ? null : state.Indexed.Values, IsReadable: true, IsRejected: false);
        }

        var (indexes, key) = (state.Rules.Indexes, state.Key);
        if (state.IsAsStored && TryIndex(state) is { } ofContent)
        {
            return (ofContent, IsReadable: true, IsRejected: false);
        }

        var stored = await state.Storage.Read(key, cancellationToken);
        var replaced = await contents.ValuesOf(indexes, states.Parse(key)!, stored, revision: 0, cancellationToken);
        var values = new IndexedValues(indexes, Array.ConvertAll(replaced, static one => one.Values));
        var isRejected = values.Count > StateIndex.MaxValues || Array.Exists(replaced, static one => one.Error is not null);
        return (values, !replaced[0].IsUnreadable, isRejected);
    }
}

/// <summary>The part of a txn that changes a state's entries, and the unique values that it takes.</summary>
/// <param name="Write">That part.</param>
/// <param name="Indexes">The indexes that it maintains.</param>
/// <param name="Folders">The folder of each.</param>
/// <param name="Claims">The unique values.</param>
/// <param name="Guards">Those of its conditions that fail if the claims must be read again.</param>
internal sealed record IndexUpdate(
    StoreWrite Write, StateIndex[] Indexes, IndexFolder[] Folders, List<UniqueClaim> Claims, Condition[] Guards);

internal sealed record UniqueClaim(StateIndex Index, IndexFolder Folder, string Encoded, object Value)
{
    public Bytes Prefix { get; } = Folder.Entries(Encoded);

    public Condition IsFree => When.Version(KeyRange.Prefix(Prefix)) == 0;
}
