using Granary.Protos;

namespace Granary.Client.Connections;

/// <summary>Linearizable reads from a replica in this process. They never wait, and leave to a request what they cannot read.</summary>
internal interface ILocalReads
{
    /// <summary>Reads a txn of keys and short pages without conditions. Returns null if that takes a request.</summary>
    TxnResponse? TryRead(TxnRequest request);

    /// <summary>Reads the first of some keys at one revision, and returns how many. It stops after about a megabyte.</summary>
    /// <param name="wanted">The keys.</param>
    /// <param name="revision">A revision that an earlier read has returned, or 0 for the current one.</param>
    /// <param name="found">Gets the key-value of each, or null for a missing key.</param>
    int TryGet(ReadOnlySpan<Bytes> wanted, long revision, Span<KeyValue?> found);
}
