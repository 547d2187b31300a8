using Granary.Client.Connections;
using Granary.Protos;
using Granary.Server.Commands;
using Granary.Server.Import;
using Granary.Storage.Replicas.Views;

namespace Granary.Server.Backups;

/// <summary>The part of a grain state's recovery that concerns its chunks, if it had or has any.</summary>
/// <remarks>
/// As in the provider, the chunks are written first. One txn then replaces the state and its reference, and deletes the replaced chunks, so
/// a grain reads either state whole. Every write of a state changes its own key, so the guard on that key covers the others.
/// </remarks>
internal sealed class ChunkRecovery(RemoteServer server, GrainStateKey state, KeyValue? pastReference, KeyValue? liveReference)
{
    private readonly List<KeyValue> _missing = [];

    /// <summary>Whether the store differs from the backup in the reference or in a chunk.</summary>
    public bool HasChanges => _missing.Count > 0 || !Equals(pastReference?.Value, liveReference?.Value);

    /// <summary>Whether the store has no newer reference, but lacks the earlier one or some of its chunks.</summary>
    public bool IsIncomplete => HasChanges && (liveReference is null || liveReference.Value.Equals(pastReference?.Value));

    /// <summary>The further operations of the txn that replaces the state.</summary>
    public IEnumerable<RequestOp> Operations
    {
        get
        {
            yield return pastReference is null
                ? new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = state.Reference } }
                : new RequestOp { RequestPut = new PutRequest { Key = state.Reference, Value = pastReference.Value } };
            if (liveReference is not null && !liveReference.Value.Equals(pastReference?.Value))
            {
                yield return DeletionOfChunks(liveReference);
            }
        }
    }

    /// <summary>Compares a state's reference and chunks. Returns null if it has no reference in the backup or in the store.</summary>
    public static async Task<ChunkRecovery?> Plan(
        RemoteServer server, ReplicaView past, GrainStateKey state, CancellationToken cancellationToken)
    {
        var then = past.Find(state.Reference, past.Revision);
        var now = await server.Calls.Invoke(UnaryMethods.Range, new RangeRequest { Key = state.Reference }, cancellationToken);
        if (then is null && now.Kvs.Count == 0)
        {
            return null;
        }

        var recovery = new ChunkRecovery(server, state, then, now.Kvs.SingleOrDefault());
        await (then is null ? Task.CompletedTask : recovery.FindMissing(past, then, cancellationToken));
        return recovery;
    }

    /// <summary>Writes the earlier chunks. No reader uses them until their reference is written.</summary>
    public async Task WriteChunks(CancellationToken cancellationToken)
    {
        foreach (var chunk in _missing)
        {
            await server.Calls.Invoke(UnaryMethods.Put, new PutRequest { Key = chunk.Key, Value = chunk.Value }, cancellationToken);
        }
    }

    /// <summary>Deletes the earlier chunks after a conflict, unless the state refers to them.</summary>
    public async Task RemoveUnused(CancellationToken cancellationToken)
    {
        if (pastReference is not null)
        {
            var isUsed = new Compare { Key = state.Reference, Target = Compare.Types.CompareTarget.Value, Value = pastReference.Value };
            var txn = new TxnRequest { Compare = { isUsed }, Failure = { DeletionOfChunks(pastReference) } };
            await server.Calls.Invoke(UnaryMethods.Txn, txn, cancellationToken);
        }
    }

    private async Task FindMissing(ReplicaView past, KeyValue reference, CancellationToken cancellationToken)
    {
        var keys = state.ChunksOf(reference.Value);
        using var cursor = past.Scan(keys, past.Revision);
        while (PrefixRecovery.Next(cursor) is { } chunk)
        {
            _missing.Add(chunk);
        }

        await foreach (var live in new KeyPages(server, keys).Read(revision: 0, cancellationToken))
        {
            _missing.RemoveAll(chunk => chunk.Key.Equals(live.Key) && chunk.Value.Equals(live.Value));
        }
    }

    private RequestOp DeletionOfChunks(KeyValue reference)
    {
        var chunks = state.ChunksOf(reference.Value);
        return new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = chunks.Start, RangeEnd = chunks.End } };
    }
}
