using Granary.Client;
using Orleans.Runtime;

namespace Granary.Orleans.Moving.Listing;

/// <summary>One stored state of an old provider.</summary>
/// <param name="Key">Identifies it in its database, and in reports.</param>
/// <param name="StateName">With <paramref name="Grain"/>, makes the provider read this row. Its real owner may be another.</param>
/// <param name="Grain">See <paramref name="StateName"/>.</param>
/// <param name="ETag">The provider's ETag.</param>
internal sealed record OldRow(string Key, string StateName, GrainId Grain, string ETag)
{
    public Bytes Payload { get; init; }

    /// <summary>Changes with each write; null if the row can vanish without one. Only a listing without payloads has it.</summary>
    public string? Version { get; init; }

    public override string ToString() => Key;
}

/// <summary>A state that would be stored in a row.</summary>
/// <param name="Storage">The name of its grain storage.</param>
/// <param name="StateName">The name of the state.</param>
/// <param name="Grain">The ID of its grain.</param>
/// <param name="Type">Null if no grain class declares it.</param>
internal sealed record RowOwner(string Storage, string StateName, GrainId Grain, Type? Type);

/// <summary>The possible owners of a row.</summary>
/// <param name="Owners">They may be in other storages, because the providers' keys do not have the storage's name.</param>
/// <param name="Doubt">Why the owner is not certain; null if there is exactly one.</param>
internal sealed record Attribution(IReadOnlyList<RowOwner> Owners, string? Doubt = null)
{
    /// <summary>What makes the row move, if calling its grain does not.</summary>
    public string? Remedy { get; init; }

    public bool HasSeveralClasses => Owners.Any(owner => owner.Grain.Type != Owners[0].Grain.Type);

    public bool IsOutside(string storage) => Owners.Count > 0 && !Owners.Any(owner => owner.Storage == storage);
}
