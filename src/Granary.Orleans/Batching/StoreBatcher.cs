using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Client.Connections;

namespace Granary.Orleans.Batching;

/// <summary>Sends the concurrent reads and writes of all providers as a few requests. It is thread-safe.</summary>
/// <remarks>
/// Reads have txns of their own, which need no flush, and which the client can retry. So have deletions, which must succeed on a full
/// store: a full etcd may or may not have applied a txn with a put, so its parts cannot be sent again.
/// </remarks>
internal sealed class StoreBatcher
{
    private const int MinKeysOfOwnTxn = 8;

    private static readonly ConditionalWeakTable<IGranaryClient, StoreBatcher> OfClients = [];

    private readonly IGranaryClient _client;
    private readonly ICalls _calls;
    private readonly BatchQueue<Bytes, KeyValue?> _reads;
    private readonly BatchQueue<StoreWrite, WriteResult> _puts;
    private readonly BatchQueue<StoreWrite, WriteResult> _deletions;
    private readonly ConditionalWeakTable<WriteMark, BatchQueue<StoreWrite, WriteResult>> _marked = [];
    private readonly BatchQueue<StoreWrite, TxnResult> _txnsWithPuts;
    private readonly BatchQueue<StoreWrite, TxnResult> _txns;

    private StoreBatcher(IGranaryClient client)
    {
        // Through a txn, it is known for an application's own wrapper of a client too.
        (_client, _calls) = (client, client.Txn().Calls);
        Requests = new WriteRequests(_calls);
        _reads = new BatchQueue<Bytes, KeyValue?>(client.GetAsync, GetAll, () => _calls.CallTimeout, TimeProvider.System);
        (_puts, _deletions) = (NewQueue<WriteResult>(Requests.Send), NewQueue<WriteResult>(Requests.Send));
        (_txnsWithPuts, _txns) = (NewQueue<TxnResult>(Requests.SendAsTxn), NewQueue<TxnResult>(Requests.SendAsTxn));
    }

    public WriteRequests Requests { get; }

    public static StoreBatcher Of(IGranaryClient client) => OfClients.GetValue(client, static client => new StoreBatcher(client));

    /// <summary>Reads a key. The read is linearizable, because it never joins a txn that has already been sent.</summary>
    public Task<KeyValue?> Get(Bytes key, CancellationToken cancellationToken)
    {
        KeyValue? found = null;
        return !cancellationToken.IsCancellationRequested && TryGet([key], revision: 0, new Span<KeyValue?>(ref found)) == 1
            ? Task.FromResult(found)
            : _reads.Run(key, key, key.Length, cancellationToken);
    }

    /// <inheritdoc cref="ILocalReads.TryGet"/>
    public int TryGet(ReadOnlySpan<Bytes> wanted, long revision, Span<KeyValue?> found) =>
        _calls.Local?.TryGet(wanted, revision, found) ?? 0;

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

    /// <summary>Makes a write that has only conditions, and puts and deletions without results.</summary>
    public Task<WriteResult> Write(StoreWrite write, CancellationToken cancellationToken)
    {
        if (write.IsLarge)
        {
            return WriteLarge(write, cancellationToken);
        }

        var queue = write.Mark is { } mark
            ? _marked.GetOrAdd(mark, static (_, batcher) => batcher.NewQueue<WriteResult>(batcher.Requests.Send), this)
            : write.HasPut ? _puts : _deletions;
        return queue.Run(write, write.Key, write.Claims, write.EstimatedBytes, cancellationToken);
    }

    /// <summary>Makes a txn whose operations have results.</summary>
    public Task<TxnResult> Txn(StoreWrite write, CancellationToken cancellationToken) => write.IsLarge || write.Mark is not null
        ? SendOne(Requests.SendAsTxn, write, cancellationToken)
        : (write.HasPut ? _txnsWithPuts : _txns).Run(write, write.Key, write.Claims, write.EstimatedBytes, cancellationToken);

    private static async Task<T> SendOne<T>(
        Func<IReadOnlyList<StoreWrite>, CancellationToken, Task<IEnumerable<T>>> send, StoreWrite write, CancellationToken token) =>
        (await send([write], token).ConfigureAwait(false)).Single();

    private BatchQueue<StoreWrite, T> NewQueue<T>(Func<IReadOnlyList<StoreWrite>, CancellationToken, Task<IEnumerable<T>>> send) =>
        new((write, token) => SendOne(send, write, token), send, () => _calls.CallTimeout, TimeProvider.System) { HasWrites = true };

    private async Task<WriteResult> WriteLarge(StoreWrite write, CancellationToken cancellationToken)
    {
        var written = await Txn(write, cancellationToken);
        return new WriteResult(written.Revision, written.HasSucceeded);
    }

    private async Task<IEnumerable<KeyValue?>> GetAll(IReadOnlyList<Bytes> keys, CancellationToken cancellationToken)
    {
        var read = await _client.Txn().Then([.. keys.Select(static key => Op.Range(key))]).CommitAsync(cancellationToken);
        return read.Results.Select(static result => result.Range!.KeyValues is [var keyValue] ? keyValue : null);
    }
}
