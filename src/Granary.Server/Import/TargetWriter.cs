using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Server.Commands;
using Grpc.Core;
using KeyValue = Granary.Protos.KeyValue;

namespace Granary.Server.Import;

/// <summary>Writes changes to the target, batched into txns that are within any server's size limits.</summary>
internal sealed class TargetWriter(RemoteServer target, TargetLeases leases)
{
    private const int MaxOps = 100;
    private const int MaxBytes = 512 << 10;

    // The pending txn, with its keys and its size.
    private readonly HashSet<ByteString> _keys = new(KeyComparer.Instance);
    private TxnRequest _txn = new();
    private int _bytes;

    /// <summary>Whether changes of this number and size do not fit into the pending txn.</summary>
    public bool MustFlushBefore(int ops, int bytes) => _txn.Success.Count > 0 && (_txn.Success.Count + ops > MaxOps || _bytes + bytes > MaxBytes);

    /// <summary>Whether the pending txn already changes the key; a txn may change a key only once.</summary>
    public bool Holds(ByteString key) => _keys.Contains(key);

    public async Task Put(KeyValue keyValue, CancellationToken cancellationToken)
    {
        var lease = await leases.Ensure(keyValue.Lease, cancellationToken) ? keyValue.Lease : 0;
        await Add(
            keyValue.Key,
            keyValue.Value.Length,
            new RequestOp { RequestPut = new PutRequest { Key = keyValue.Key, Value = keyValue.Value, Lease = lease } },
            cancellationToken);
    }

    public Task Delete(ByteString key, CancellationToken cancellationToken) =>
        Add(key, 0, new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } }, cancellationToken);

    /// <exception cref="LeaseExpiredException">The lease of a pending put has expired in the target, but not in the source.</exception>
    public async Task Flush(CancellationToken cancellationToken)
    {
        while (_txn.Success.Count > 0)
        {
            try
            {
                await target.Calls.Invoke(UnaryMethods.Txn, _txn, cancellationToken);
                Clear();
            }
            catch (GranaryException exception) when (exception.StatusCode == StatusCode.NotFound)
            {
                if (!await DetachExpiredLeases(cancellationToken))
                {
                    throw new LeaseExpiredException();
                }
            }
        }
    }

    /// <summary>Discards the pending txn.</summary>
    public void Clear()
    {
        _txn = new TxnRequest();
        _keys.Clear();
        _bytes = 0;
    }

    /// <summary>Removes from the pending puts the leases that the source no longer has; false if there are none.</summary>
    private async Task<bool> DetachExpiredLeases(CancellationToken cancellationToken)
    {
        var isAny = false;
        foreach (var put in _txn.Success.Select(static op => op.RequestPut).Where(static put => put is { Lease: not 0 }))
        {
            if (await leases.SourceTtl(put.Lease, cancellationToken) == 0)
            {
                put.Lease = 0;
                isAny = true;
            }
        }

        return isAny;
    }

    private async Task Add(ByteString key, int valueBytes, RequestOp op, CancellationToken cancellationToken)
    {
        if (Holds(key) || MustFlushBefore(1, key.Length + valueBytes))
        {
            await Flush(cancellationToken);
        }

        _keys.Add(key);
        _txn.Success.Add(op);
        _bytes += key.Length + valueBytes;
    }
}
