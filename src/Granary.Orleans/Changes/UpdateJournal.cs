using System.IO.Hashing;
using Granary.Client;
using Granary.Orleans.Batching;

namespace Granary.Orleans.Changes;

/// <summary>Knows which states a named update has changed. It is thread-safe.</summary>
/// <remarks>
/// Invariant: no state is changed twice, by whichever silos.
/// <list type="number">
/// <item>A hash assigns each state to a <i>lane</i>. A caller takes a lane's states one at a time, in the order of their keys.</item>
/// <item>A state's txn requires that the lane's value is before its key, and sets it to that key.</item>
/// <item>A state that fails passes its lane too, and gets a key of its own. Its retry requires that key, and deletes it.</item>
/// <item>All lanes have passed the <i>position</i>, at which a later call starts. The end deletes it with the lanes.</item>
/// </list>
/// </remarks>
internal sealed class UpdateJournal
{
    /// <summary>It is part of the stored format. One txn creates all lanes.</summary>
    public const int Lanes = 100;

    private readonly IGranaryClient _client;
    private readonly StoreBatcher _batcher;
    private readonly Bytes _record;
    private readonly string _id;
    private readonly Bytes _running;
    private readonly Bytes _failed;
    private readonly Bytes _position;
    private readonly Bytes[] _lanes;

    private UpdateJournal(IGranaryClient client, string prefix, string id)
    {
        var folder = $"{prefix}{id}/";
        (_client, _batcher, _record, _id) = (client, StoreBatcher.Of(client), $"{prefix}record", id);
        (_running, _failed, _position) = ($"{folder}running/", $"{folder}failed/", $"{folder}running/position");
        _lanes = [.. Enumerable.Range(0, Lanes).Select(lane => (Bytes)$"{folder}running/{lane:d2}")];
    }

    public static int LaneOf(Bytes state) => (int)(Crc32.HashToUInt32(state.Span) % Lanes);

    /// <summary>Returns null only if it may not create the journal, and there is none.</summary>
    /// <param name="client">The store.</param>
    /// <param name="prefix">That of all keys of the update's name.</param>
    /// <param name="query">A hash of the query.</param>
    /// <param name="mayCreate">False for a dry run.</param>
    /// <param name="cancellationToken">A token that cancels the call.</param>
    /// <exception cref="ArgumentException">The name belongs to another query.</exception>
    public static async Task<UpdateJournal?> Open(
        IGranaryClient client, string prefix, string query, bool mayCreate, CancellationToken cancellationToken)
    {
        var key = $"{prefix}record";
        while (true)
        {
            if ((await client.GetAsync(key, cancellationToken))?.Value.ToString().Split(' ') is [var known, var ofQuery, ..])
            {
                return ofQuery == query ? new UpdateJournal(client, prefix, known) : throw new ArgumentException(
                    "This name belongs to an update of another query. To resume that, pass its values again, also a time. " +
                    "Otherwise choose another name.");
            }

            if (!mayCreate)
            {
                return null;
            }

            // With an ID of its own, it takes nothing from a caller of a forgotten update with this name.
            var id = $"{Guid.NewGuid():N}";
            var journal = new UpdateJournal(client, prefix, id);
            var creation = client.Txn().If(When.IsMissing(key)).Then(Op.Put(key, $"{id} {query}"), Op.Put(journal._position, default));
            creation.Then([.. journal._lanes.Select(static lane => Op.Put(lane, default))]);
            if ((await creation.CommitAsync(cancellationToken)).HasSucceeded)
            {
                return journal;
            }

            if (await client.GetAsync(key, cancellationToken) is { } other && !other.Value.Span.Contains((byte)' '))
            {
                throw new FormatException($"The record {key} is damaged. Restore its earlier version, or choose another name.");
            }
        }
    }

    /// <summary>Returns null if the update has ended.</summary>
    public async Task<Bytes?> ReadPosition(CancellationToken cancellationToken) =>
        (await _batcher.Get(_position, cancellationToken))?.Value;

    /// <exception cref="InvalidOperationException">The name has been forgotten, so the lanes have passed no further state.</exception>
    public async Task Advance(Bytes position, CancellationToken cancellationToken)
    {
        var advance = StoreWrite.Put(_position, position) with { If = [When.Value(_position) < position] };
        if (!(await _batcher.Write(advance, cancellationToken)).HasSucceeded
            && (await _batcher.Get(_record, cancellationToken))?.Value.ToString().StartsWith(_id, StringComparison.Ordinal) != true)
        {
            throw new InvalidOperationException(
                "The update has stopped, because ForgetUpdateAsync was called for its name. Some states have been changed, and another " +
                "call would change them again. Give it a function that leaves those as they are.");
        }
    }

    public Task End(CancellationToken cancellationToken) => _client.DeleteAsync(KeyRange.Prefix(_running), null, cancellationToken);

    public IAsyncEnumerable<Bytes> FailedStates(CancellationToken cancellationToken) =>
        _client.ReadCurrent(KeyRange.Prefix(_failed), cancellationToken).Select(failure => (Bytes)failure.Key.Memory[_failed.Length..]);

    /// <summary>Whether a state still waits for its first attempt, or for its retry.</summary>
    public async Task<bool> IsDue(Bytes state, bool isRetry, CancellationToken cancellationToken) => isRetry
        ? await _batcher.Get(FailureOf(state), cancellationToken) is not null
        : await _batcher.Get(_lanes[LaneOf(state)], cancellationToken) is { } lane && lane.Value < state;

    /// <summary>Returns what the txn that changes a state must have.</summary>
    public StoreWrite PartOf(Bytes state, bool isRetry)
    {
        if (isRetry)
        {
            var failure = FailureOf(state);
            return new StoreWrite(state, 2 * _failed.Length, Op.Delete(failure)) { If = [When.Exists(failure)] };
        }

        var lane = _lanes[LaneOf(state)];
        return new StoreWrite(state, 2 * lane.Length, Op.Put(lane, state)) { If = [When.Value(lane) < state], Claims = [lane] };
    }

    /// <summary>Records a state that needs no change. Only one that has failed before has a key for that.</summary>
    public Task Pass(Bytes state, bool isRetry, CancellationToken cancellationToken) =>
        isRetry ? _batcher.Write(PartOf(state, isRetry), cancellationToken) : Task.CompletedTask;

    /// <summary>Returns false if another caller has dealt with the state.</summary>
    public async Task<bool> Fail(Bytes state, bool isRetry, string reason, CancellationToken cancellationToken)
    {
        var failure = StoreWrite.Put(FailureOf(state), reason);
        var write = isRetry ? failure with { If = [When.Exists(failure.Key)] } : PartOf(state, isRetry).With(failure);
        return (await _batcher.Write(write, cancellationToken)).HasSucceeded;
    }

    private Bytes FailureOf(Bytes state) => (byte[])[.. _failed.Span, .. state.Span];
}
