using Granary.Streams.Reading;
using Orleans.Runtime;

namespace Granary.Streams.Registry;

/// <summary>A share of the subscriptions of a grain type, which one silo delivers and one checkpoint covers.</summary>
/// <param name="Namespace">The namespace of implicit subscriptions, or empty for explicit ones.</param>
internal readonly record struct PartitionId(GrainType Type, string Namespace, int Index)
{
    // The count and the hash function are part of the stored format.
    public const int Count = 16;

    /// <summary>The part of a key that all partitions of the type and the namespace have in common.</summary>
    public string Source => Uri.EscapeDataString(Type.ToString()!) + (Namespace.Length > 0 ? "/" + Uri.EscapeDataString(Namespace) : "");

    public static PartitionId OfExplicit(GrainId grain) => new(grain.Type, "", IndexOf(grain.Key.AsSpan()));

    public static int IndexOf(ReadOnlySpan<byte> grainKey) => (int)(StableHash.ComputeHash(grainKey) % Count);

    /// <summary>The prefix of the keys of the partition's explicit subscriptions.</summary>
    public string PrefixIn(ReservedKeys keys) => $"{keys.Subscriptions}{this}/";

    public override string ToString() => $"{Source}/{Index}";
}
