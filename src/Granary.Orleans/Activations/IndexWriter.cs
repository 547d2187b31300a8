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
        List<Operation> operations = [];
        List<Condition> conditions = [];
        List<UniqueClaim> claims = [];
        var (bytes, outdated) = (0, 0);
        for (var i = 0; i < folders.Length; i++)
        {
            conditions.Add(folders[i].Fence);
            foreach (var (encoded, value) in values.Values[i])
            {
                if (replaced?.Has(i, encoded) is true)
                {
                    continue;
                }

                operations.Add(Op.Put(EntryOf(i, encoded), default));
                if (values.Indexes[i].IsExclusive(encoded))
                {
                    claims.Add(new UniqueClaim(values.Indexes[i], folders[i], encoded, value));
                }
            }
        }

        for (var i = 0; i < folders.Length && replaced is not null; i++)
        {
            foreach (var (encoded, _) in replaced.Values[i])
            {
                if (!values.Has(i, encoded) && ++outdated <= StateIndex.MaxValues)
                {
                    operations.Add(Op.Delete(EntryOf(i, encoded)));
                }
            }
        }

        List<Bytes> claimed = [];
        foreach (var claim in claims)
        {
            conditions.Add(claim.IsFree);
            claimed.Add(claim.Prefix);
            bytes += 2 * claim.Prefix.Length;
        }

        // An index's claims are adjacent, and its earliest read decides its guard.
        var reads = await Task.WhenAll(claims.ConvertAll(claim => CheckForeignHolders(claim, key, isRejected, cancellationToken)));
        var firstGuard = conditions.Count;
        for (var (i, earliest) = (0, 0); i < claims.Count; i++)
        {
            earliest = reads[i].Entries.Revision < reads[earliest].Entries.Revision ? i : earliest;
            if (i + 1 == claims.Count || claims[i + 1].Index != claims[i].Index)
            {
                var announcement = reads[earliest].Folder.ClaimKey(Random.Shared.Next(ClaimKeys));
                conditions.AddRange(GuardOf(reads[earliest]));
                operations.Add(Op.Put(announcement, default));
                claimed.Add(announcement);
                bytes += 6 * announcement.Length;
                earliest = i + 1;
            }
        }

        // Without the mark, the followers remove the entries that this write has left.
        var isExact = isReadable && outdated <= StateIndex.MaxValues;
        var write = new StoreWrite(key, bytes, [.. operations])
        {
            If = [.. conditions],
            Claims = [.. claimed],
            Mark = isExact && isMarked ? follower.Mark : null,
        };
        return new IndexUpdate(write, values.Indexes, folders, claims, write.If[firstGuard..]);

        Bytes EntryOf(int index, string encoded)
        {
            var entry = folders[index].Entry(encoded, key);
            bytes += entry.Length;
            return entry;
        }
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
    private static Condition[] GuardOf(IndexRead read) =>
    [
        When.CreateRevision(read.Folder.Record) == read.Record.CreateRevision,
        When.ModRevision(read.Folder.EarlierClaims) < read.Entries.Revision + 1,
        When.ModRevision(read.Folder.LaterClaims) < read.Entries.Revision + 1,
    ];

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
        foreach (var entry in read.Suspects)
        {
            var key = keys.Parse(claim.Index, entry).State;
            if (key == own)
            {
                continue;
            }

            await expired.ClearIfExpired(claim.Index.StateType, key, cancellationToken);
            var state = await entries.ReadValues(claim.Index, key, cancellationToken);
            if (state.IsUnreadable || state.Values.ContainsKey(claim.Encoded))
            {
                throw new UniqueIndexException(claim.Index, claim.Value, states.Parse(key)!.Grain);
            }
        }

        return read;
    }

    public static IndexedValues? TryIndex(TrackedState state)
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
