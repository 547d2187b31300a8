using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.KeyRanges.Batches;

/// <summary>
/// Loads the versions that a write will replace ahead of time. The range's grain evaluates writes one at a time, and would otherwise wait for each version in
/// turn.
/// </summary>
internal static class ReplacedVersions
{
    // A version is usually as large as the one that replaces it, and the store does not cache large ones.
    private const int MaxValueBytes = 32 << 10;

    /// <summary>Loads from disk into memory. Call it on the caller's thread, before the write waits for its batch.</summary>
    public static void Preload(Replica replica, IMessage request)
    {
        if (request is PutRequest put)
        {
            using var view = replica.View();
            Preload(view, put);
        }
        else if (request is TxnRequest txn)
        {
            using var view = replica.View();
            Preload(view, txn);
            foreach (var operation in txn.Batch is { } batch ? batch.Operations : [])
            {
                Preload(view, operation as PutRequest);
            }
        }
    }

    private static void Preload(ReplicaView view, TxnRequest? txn)
    {
        for (var i = 0; i < txn?.Success.Count; i++)
        {
            Preload(view, txn.Success[i].RequestPut);
            Preload(view, txn.Success[i].RequestTxn);
        }
    }

    private static void Preload(ReplicaView view, PutRequest? put)
    {
        if (put is { Value.Length: <= MaxValueBytes })
        {
            view.Preload(put.Key);
        }
    }
}
