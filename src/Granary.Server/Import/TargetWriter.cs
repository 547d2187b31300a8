using System.Collections.Concurrent;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>
/// Writes the source's data to the target. Changes are batched into txns within any server's size limits, and leases are granted with their original
/// IDs before a key needs them.
/// </summary>
internal sealed class TargetWriter(EtcdEndpoint source, EtcdEndpoint target)
{
    private const int MaxOps = 100;
    private const int MaxBytes = 512 << 10;

    // Shared with the task that keeps them alive. The value: whether it was granted here, and not there before.
    private readonly ConcurrentDictionary<long, bool> _leases = new();
    private readonly HashSet<ByteString> _keys = new(KeyComparer.Instance);
    private TxnRequest _txn = new();
    private int _bytes;

    /// <summary>Leases that the target has of the source.</summary>
    public IEnumerable<long> Leases => _leases.Keys;

    /// <summary>Whether this import granted the lease. If so, the target lacks all of its keys, whatever an earlier read showed.</summary>
    public bool HasGranted(long lease) => _leases.GetValueOrDefault(lease);

    public void Forget(long lease) => _leases.TryRemove(lease, out _);

    /// <summary>Whether this would have to go into another txn than what has gathered so far.</summary>
    public bool MustFlushBefore(int ops, int bytes) => _txn.Success.Count > 0 && (_txn.Success.Count + ops > MaxOps || _bytes + bytes > MaxBytes);

    /// <summary>Whether the pending txn already changes the key; a txn may change a key only once.</summary>
    public bool Holds(ByteString key) => _keys.Contains(key);

    public async Task Put(KeyValue keyValue, CancellationToken cancellationToken)
    {
        var lease = await EnsureLease(keyValue.Lease, cancellationToken) ? keyValue.Lease : 0;
        await Add(
            keyValue.Key,
            keyValue.Value.Length,
            new RequestOp { RequestPut = new PutRequest { Key = keyValue.Key, Value = keyValue.Value, Lease = lease } },
            cancellationToken);
    }

    public Task Delete(ByteString key, CancellationToken cancellationToken) =>
        Add(key, 0, new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = key } }, cancellationToken);

    /// <exception cref="LeaseEndedException">A lease has ended in the target since a key of it gathered.</exception>
    public async Task Flush(CancellationToken cancellationToken)
    {
        while (_txn.Success.Count > 0)
        {
            try
            {
                await target.Kv.TxnAsync(_txn, cancellationToken: cancellationToken);
                Clear();
            }
            catch (RpcException exception) when (exception.StatusCode == StatusCode.NotFound)
            {
                if (!await LeaveOutEnded(cancellationToken))
                {
                    throw new LeaseEndedException();
                }
            }
        }
    }

    /// <summary>Drops what has gathered and was not written, and what is known of leases.</summary>
    public void Reset()
    {
        Clear();
        _leases.Clear();
    }

    /// <summary>Makes sure that the target has a lease; false when the source no longer has it, as its keys are about to go, or it is none.</summary>
    public async ValueTask<bool> EnsureLease(long id, CancellationToken cancellationToken)
    {
        if (id == 0)
        {
            return false;
        }

        if (_leases.ContainsKey(id))
        {
            return true;
        }

        var granted = await AtSource(id, cancellationToken);
        if (granted.GrantedTTL == 0)
        {
            return false;
        }

        var isGranted = true;
        try
        {
            await target.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = id, TTL = granted.GrantedTTL }, cancellationToken: cancellationToken);
        }
        catch (RpcException exception) when (exception.StatusCode == StatusCode.FailedPrecondition)
        {
            // It is there already, from an earlier run.
            isGranted = false;
        }

        _leases.TryAdd(id, isGranted);
        return true;
    }

    /// <summary>Removes from the pending puts the leases that the source no longer has; false if there are none.</summary>
    private async Task<bool> LeaveOutEnded(CancellationToken cancellationToken)
    {
        var isAny = false;
        foreach (var put in _txn.Success.Select(static op => op.RequestPut).Where(static put => put is { Lease: not 0 }))
        {
            if ((await AtSource(put.Lease, cancellationToken)).GrantedTTL == 0)
            {
                put.Lease = 0;
                isAny = true;
            }
        }

        return isAny;
    }

    private async Task<LeaseTimeToLiveResponse> AtSource(long lease, CancellationToken cancellationToken) =>
        await source.Lease.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease }, cancellationToken: cancellationToken);

    private void Clear()
    {
        _txn = new TxnRequest();
        _keys.Clear();
        _bytes = 0;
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
