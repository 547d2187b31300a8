using Granary.Protos;

namespace Granary.Client;

/// <summary>Options for putting a key.</summary>
public sealed record PutOptions
{
    internal static readonly PutOptions Default = new();

    /// <summary>The ID of the lease to attach the key to, or 0 for none. The key is deleted when the lease expires or is revoked.</summary>
    public long LeaseId { get; init; }

    /// <summary>Whether to return the previous key-value.</summary>
    public bool ReturnPrevious { get; init; }

    /// <summary>Whether to keep the key's current value. The key must exist.</summary>
    public bool KeepValue { get; init; }

    /// <summary>Whether to keep the key's current lease. The key must exist.</summary>
    public bool KeepLease { get; init; }

    internal PutRequest Request(Bytes key, Bytes value) => new()
    {
        Key = key.Wrapped,
        Value = value.Wrapped,
        Lease = LeaseId,
        PrevKv = ReturnPrevious,
        IgnoreValue = KeepValue,
        IgnoreLease = KeepLease,
    };
}
