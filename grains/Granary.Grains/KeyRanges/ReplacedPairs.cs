using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Grains.KeyRanges;

/// <summary>Brings near the pairs that a write will replace. The range's grain decides one write after the other, and would wait for each pair in turn.</summary>
internal static class ReplacedPairs
{
    // A pair is mostly as large as the one that replaces it, and the store keeps no large ones at hand.
    private const int MaxValueBytes = 32 << 10;

    /// <summary>From the disk into memory. For the caller's thread, before the write waits for its batch.</summary>
    public static void Preload(Replica replica, IMessage request)
    {
        if (request is PutRequest or TxnRequest)
        {
            using var view = replica.View();
            ForEach(request, view, static (view, key) => view.Preload(key));
        }
    }

    /// <summary>From memory to the processor. For the grain, right before it decides: the processor keeps little, and not for long.</summary>
    public static void Prefetch(ReplicaView view, IMessage request) => ForEach(request, view, static (view, key) => view.Prefetch(key));

    private static void ForEach(IMessage request, ReplicaView view, Action<ReplicaView, ByteString> bring)
    {
        if (request is TxnRequest { Success: var ops })
        {
            for (var i = 0; i < ops.Count; i++)
            {
                Bring(ops[i].RequestPut);
            }
        }
        else
        {
            Bring(request as PutRequest);
        }

        void Bring(PutRequest? put)
        {
            if (put is { Value.Length: <= MaxValueBytes })
            {
                bring(view, put.Key);
            }
        }
    }
}
