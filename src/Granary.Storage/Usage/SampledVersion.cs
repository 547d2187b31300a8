using Google.Protobuf;

namespace Granary.Storage.Usage;

/// <summary>A sampled version of a key, and the data that it stands for. Sums of the two figures are unbiased estimates.</summary>
/// <param name="Key">The key, cut off after <see cref="MaxKeyBytes"/>.</param>
/// <param name="Count">The number of versions that it stands for; 1 if it was certain to be sampled.</param>
/// <param name="Bytes">The bytes of their keys and values.</param>
public readonly record struct SampledVersion(ByteString Key, double Count, double Bytes)
{
    /// <summary>The length after which all samples cut off their keys, to bound their memory.</summary>
    public const int MaxKeyBytes = 256;

    /// <summary>Copies a key for a sample. A request's key may share the memory of the whole request.</summary>
    public static ByteString Shorten(ReadOnlySpan<byte> key) => ByteString.CopyFrom(key[..Math.Min(key.Length, MaxKeyBytes)]);
}
