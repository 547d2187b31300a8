namespace Granary.Client;

/// <summary>A key with its value and metadata at one revision.</summary>
public sealed record KeyValue
{
    /// <summary>The key.</summary>
    public required Bytes Key { get; init; }

    /// <summary>The value. It is empty for a keys-only read and for a deleted key.</summary>
    public required Bytes Value { get; init; }

    /// <summary>The revision at which the key was created, or 0 for a deleted key.</summary>
    public required long CreateRevision { get; init; }

    /// <summary>The revision at which the key was last modified.</summary>
    public required long ModRevision { get; init; }

    /// <summary>The number of puts since the key was created, including the first, or 0 for a deleted key.</summary>
    public required long Version { get; init; }

    /// <summary>The ID of the lease that the key is attached to, or 0 for none.</summary>
    public required long LeaseId { get; init; }

    internal static KeyValue Of(Protos.KeyValue keyValue) => new()
    {
        Key = Bytes.Of(keyValue.Key),
        Value = Bytes.Of(keyValue.Value),
        CreateRevision = keyValue.CreateRevision,
        ModRevision = keyValue.ModRevision,
        Version = keyValue.Version,
        LeaseId = keyValue.Lease,
    };

    internal static KeyValue? OfOrNull(Protos.KeyValue? keyValue) => keyValue is null ? null : Of(keyValue);

    internal Protos.KeyValue ToMessage() => new()
    {
        Key = Key.Wrapped,
        Value = Value.Wrapped,
        CreateRevision = CreateRevision,
        ModRevision = ModRevision,
        Version = Version,
        Lease = LeaseId,
    };
}
