using Google.Protobuf;
using Granary.Client.Connections;
using Granary.Protos;
using Microsoft.Extensions.Logging;

namespace Granary.Client;

/// <summary>Translates the keys of calls. It changes only copies: callers reuse requests, and an in-process server responses.</summary>
internal sealed class PrefixedCalls(ICalls calls, byte[] prefix) : ICalls
{
    public TimeSpan CallTimeout => calls.CallTimeout;

    public bool HasTokenSource => calls.HasTokenSource;

    public ILogger Logger => calls.Logger;

    public async Task<TResponse> Invoke<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, CancellationToken cancellationToken, TimeSpan? atMost = null)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse>
    {
        var confined = ((IDeepCloneable<TRequest>)request).Clone();
        AddPrefix(confined);
        var response = await calls.Invoke(method, confined, cancellationToken, atMost).ConfigureAwait(false);
        var relative = response.Clone();
        RemovePrefix(relative);
        return relative;
    }

    public Task<TResponse> InvokePinned<TRequest, TResponse>(
        UnaryMethod<TRequest, TResponse> method, TRequest request, Affinity affinity, TimeSpan? timeout,
        CancellationToken cancellationToken)
        where TRequest : IMessage
        where TResponse : class, IMessage<TResponse> => calls.InvokePinned(method, request, affinity, timeout, cancellationToken);

    public IAsyncEnumerable<WatchPart> Watch(WatchCreateRequest request, CancellationToken cancellationToken) =>
        Relative(calls.Watch(Confine(request), cancellationToken));

    public IAsyncEnumerable<WatchPart> WatchWithProgress(WatchCreateRequest request, WatchProgress progress, CancellationToken token) =>
        Relative(calls.WatchWithProgress(Confine(request), progress, token));

    public IAsyncEnumerable<SnapshotResponse> Snapshot(SnapshotRequest request, CancellationToken cancellationToken) =>
        calls.Snapshot(request, cancellationToken);

    public void Dispose()
    {
        // The connections belong to the original client.
    }

    private WatchCreateRequest Confine(WatchCreateRequest request)
    {
        // A watch takes an empty key for the first possible one, instead of rejecting it.
        var start = request.Key.IsEmpty ? KeyRange.All.Key.Wrapped : request.Key;
        return new WatchCreateRequest(request) { Key = Key(start), RangeEnd = End(request.RangeEnd) };
    }

    private async IAsyncEnumerable<WatchPart> Relative(IAsyncEnumerable<WatchPart> parts)
    {
        await foreach (var part in parts.ConfigureAwait(false))
        {
            yield return part with { Events = Array.ConvertAll(part.Events, Relative) };
        }
    }

    private void AddPrefix(IMessage? message)
    {
        switch (message)
        {
            case PutRequest put:
                put.Key = Key(put.Key);
                break;
            case RangeRequest range:
                range.Key = Key(range.Key);
                range.RangeEnd = End(range.RangeEnd);
                break;
            case DeleteRangeRequest deletion:
                deletion.Key = Key(deletion.Key);
                deletion.RangeEnd = End(deletion.RangeEnd);
                break;
            case Compare compare:
                compare.Key = Key(compare.Key);
                compare.RangeEnd = End(compare.RangeEnd);
                break;
            case RequestOp operation:
                ForEach([operation.RequestPut, operation.RequestRange, operation.RequestDeleteRange, operation.RequestTxn], AddPrefix);
                break;
            case TxnRequest txn:
                ForEach([.. txn.Compare, .. txn.Success, .. txn.Failure], AddPrefix);
                break;
        }
    }

    private void RemovePrefix(IMessage? message)
    {
        switch (message)
        {
            case Protos.KeyValue keyValue:
                keyValue.Key = Relative(keyValue.Key);
                break;
            case PutResponse put:
                RemovePrefix(put.PrevKv);
                break;
            case RangeResponse range:
                ForEach(range.Kvs, RemovePrefix);
                break;
            case DeleteRangeResponse deletion:
                ForEach(deletion.PrevKvs, RemovePrefix);
                break;
            case ResponseOp result:
                ForEach([result.ResponsePut, result.ResponseRange, result.ResponseDeleteRange, result.ResponseTxn], RemovePrefix);
                break;
            case TxnResponse txn:
                ForEach(txn.Responses, RemovePrefix);
                break;
            case LeaseTimeToLiveResponse lease:
                var own = lease.Keys.Where(key => key.Length > prefix.Length && key.Span.StartsWith(prefix)).Select(Relative).ToList();
                lease.Keys.Clear();
                lease.Keys.AddRange(own);
                break;
        }
    }

    private static void ForEach(IEnumerable<IMessage?> messages, Action<IMessage?> translate)
    {
        foreach (var message in messages)
        {
            translate(message);
        }
    }

    // An empty key stays empty, so that the server rejects it as usual.
    private ByteString Key(ByteString key) => key.IsEmpty ? key : UnsafeByteOperations.UnsafeWrap((byte[])[.. prefix, .. key.Span]);

    // A zero byte stands for the end of the keyspace.
    private ByteString End(ByteString end) => end.Span is [0] ? KeyRange.Prefix(prefix).End.Wrapped : Key(end);

    private ByteString Relative(ByteString key) => UnsafeByteOperations.UnsafeWrap(key.Memory[prefix.Length..]);

    private WatchEvent Relative(WatchEvent change)
    {
        Bytes key = change.Key.Memory[prefix.Length..];
        var previous = change.Previous is null ? null : change.Previous with { Key = key };
        return change with { KeyValue = change.KeyValue with { Key = key }, Previous = previous };
    }
}
