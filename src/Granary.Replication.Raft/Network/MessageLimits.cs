using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>The largest message of each kind that a member can send. A longer one is refused when its length has been read.</summary>
internal static class MessageLimits
{
    public const int HelloBytes = 64 << 10;

    /// <summary>A response with the cluster state, which has a few hundred bytes per member and silo.</summary>
    public const int StateBytes = 16 << 20;

    // A message apart from its entries or its state.
    private const int EnvelopeBytes = 64 << 10;

    // A chunk ends with a whole value, which may have been written under any request limit. Only the requested source can send one.
    private const int ChunkBytes = 1 << 30;

    /// <summary>A request has a batch of a few mebibytes, or one entry that must fit into a record of the receiver's journal.</summary>
    public static int OfRequest(int maxRecordBytes) => maxRecordBytes + EnvelopeBytes;

    public static int OfResponseTo(PeerRequest request) => request.BodyCase switch
    {
        PeerRequest.BodyOneofCase.Chunk => ChunkBytes,
        PeerRequest.BodyOneofCase.ReadState or PeerRequest.BodyOneofCase.SwapState or PeerRequest.BodyOneofCase.Host => StateBytes,
        _ => EnvelopeBytes,
    };
}
