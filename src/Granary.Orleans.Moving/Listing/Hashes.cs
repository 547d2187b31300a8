using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace Granary.Orleans.Moving.Listing;

/// <summary>Stands for keys and values of which millions must be compared in memory.</summary>
internal static class Hashes
{
    public static UInt128 Of(string text) => Of(MemoryMarshal.AsBytes(text.AsSpan()));

    public static UInt128 Of(ReadOnlySpan<byte> bytes) => XxHash128.HashToUInt128(bytes);
}
