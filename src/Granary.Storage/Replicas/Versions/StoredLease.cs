using Granary.Storage.Binary;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Versions;

/// <summary>A lease's entry in the store: its granted TTL, followed by its checkpoint if it has one.</summary>
public readonly record struct StoredLease(long Id, long TtlSeconds, long RemainingSeconds = 0)
{
    public bool HasCheckpoint => RemainingSeconds > 0 && RemainingSeconds < TtlSeconds;

    internal static StoredLease Read(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        var reader = new ByteReader(value);
        return new StoredLease(LeaseKey.Id(key), reader.Varint(), reader.IsAtEnd ? 0 : reader.Varint());
    }

    /// <summary>Writes the entry, or deletes it if the TTL is 0.</summary>
    internal void Write(IStoreBatch batch, ByteWriter scratch)
    {
        Span<byte> key = stackalloc byte[LeaseKey.Length];
        LeaseKey.Write(key, Id);
        if (TtlSeconds == 0)
        {
            batch.Delete(Family.Leases, key);
            return;
        }

        scratch.Clear();
        scratch.Varint(TtlSeconds);
        if (HasCheckpoint)
        {
            scratch.Varint(RemainingSeconds);
        }

        batch.Put(Family.Leases, key, scratch.Written);
    }
}
