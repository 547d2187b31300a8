using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Grains.KeyRanges;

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
        if (request is PutRequest or TxnRequest)
        {
            using var view = replica.View();
            ForEach(request, view, static (view, key) => view.Preload(key));
        }
    }

    /// <summary>
    /// Prefetches from memory into the CPU cache. The grain calls it right before the evaluation, because that cache holds little, and not
    /// for long.
    /// </summary>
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
