using System.Runtime.CompilerServices;
using Granary.Client;

namespace Granary.Orleans.Batching;

/// <summary>Sends the concurrent reads and writes of all providers as a few txns. It is thread-safe.</summary>
/// <remarks>
/// Reads have txns of their own, which need no flush, and which the client can retry. So have deletions, which must succeed on a full
/// store: a full etcd may or may not have applied a txn with a put, so its parts cannot be sent again.
/// </remarks>
internal sealed class StoreBatcher
{
    private const int MinKeysOfOwnTxn = 8;

    private static readonly ConditionalWeakTable<IGranaryClient, StoreBatcher> OfClients = [];

    private readonly IGranaryClient _client;
    private readonly BatchQueue<Bytes, KeyValue?> _reads;
    private readonly BatchQueue<StoreWrite, TxnResult> _puts;
    private readonly BatchQueue<StoreWrite, TxnResult> _deletions;
    private readonly ConditionalWeakTable<WriteMark, BatchQueue<StoreWrite, TxnResult>> _marked = [];

    private StoreBatcher(IGranaryClient client)
    {
        _client = client;
        _reads = new BatchQueue<Bytes, KeyValue?>(client.GetAsync, GetAll, CallTimeout, TimeProvider.System);
        _puts = NewWriteQueue();
        _deletions = NewWriteQueue();
    }

    public static StoreBatcher Of(IGranaryClient client) => OfClients.GetValue(client, static client => new StoreBatcher(client));

    /// <summary>Reads a key. The read is linearizable, because it never joins a txn that has already been sent.</summary>
    public Task<KeyValue?> Get(Bytes key, CancellationToken cancellationToken) => _reads.Run(key, key, key.Length, cancellationToken);

    /// <summary>Reads several keys, which need not be at one revision. Many go in txns of their own, and wait for no batch.</summary>
    public async Task<KeyValue?[]> Get(IReadOnlyList<Bytes> keys, CancellationToken cancellationToken)
    {
        try
        {
            if (keys.Count >= MinKeysOfOwnTxn)
            {
                var parts = await Task.WhenAll(keys.Chunk(_reads.MaxRequests).Select(part => GetAll(part, cancellationToken)));
                return [.. parts.SelectMany(static part => part)];
            }
        }
        catch (GranaryException limit) when (limit.Reason is FailureReason.TooManyOperations or FailureReason.RequestTooLarge)
        {
            // The queue adapts to the server's limits.
        }

        return await Task.WhenAll(keys.Select(key => Get(key, cancellationToken)));
    }

    public Task<TxnResult> Write(StoreWrite write, CancellationToken cancellationToken)
    {
        return Math.Max(write.If.Length, write.Then.Length) > StoreWrite.MaxOperations
            ? WriteOne(write, cancellationToken)
            : QueueOf(write).Run(write, write.Key, write.Claims, write.EstimatedBytes, cancellationToken);
    }

    private BatchQueue<StoreWrite, TxnResult> NewWriteQueue() =>
        new(WriteOne, WriteAll, CallTimeout, TimeProvider.System) { HasWrites = true };

    private BatchQueue<StoreWrite, TxnResult> QueueOf(StoreWrite write) => write.Mark is { } mark
        ? _marked.GetOrAdd(mark, static (_, batcher) => batcher.NewWriteQueue(), this)
        : write.HasPut ? _puts : _deletions;

    // Through a txn, it is known for an application's own wrapper of a client too.
    private TimeSpan CallTimeout() => _client.Txn().Calls.CallTimeout;

    private async Task<IEnumerable<KeyValue?>> GetAll(IEnumerable<Bytes> keys, CancellationToken cancellationToken)
    {
        var read = await _client.Txn().Then([.. keys.Select(static key => Op.Range(key))]).CommitAsync(cancellationToken);
        return read.Results.Select(static result => result.Range!.KeyValues is [var keyValue] ? keyValue : null);
    }

    private Task<TxnResult> WriteOne(StoreWrite write, CancellationToken cancellationToken) =>
        _client.Txn().If(write.If).Then(write.MarkedThen).Else(write.Else).CommitAsync(cancellationToken);

    private async Task<IEnumerable<TxnResult>> WriteAll(IEnumerable<StoreWrite> writes, CancellationToken cancellationToken)
    {
        var parts = writes.Select(static write => write is { If: [], Then: [var only] } ? only : Op.Txn(write.If, write.Then, write.Else));

        // etcd's quota overlooks nested puts, but not one in the branch that never runs.
        var charged = writes.Take(1).Where(static write => write.HasPut).Select(static write => Op.Put(write.Key, default));
        Operation[] mark = writes.First().Mark is { } shared ? [shared.Put] : [];
        var written = await _client.Txn().Then([.. parts, .. mark]).Else([.. charged]).CommitAsync(cancellationToken);
        return written.Results.SkipLast(mark.Length)
            .Select(part => new TxnResult(written.Revision, part.Txn?.HasSucceeded ?? true, part.Txn?.Results ?? [part]));
    }
}
