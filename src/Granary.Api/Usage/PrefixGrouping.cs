using Google.Protobuf;
using Granary.Storage.Usage;

namespace Granary.Api.Usage;

/// <summary>Assigns the keys of a prefix to the rows of a usage report.</summary>
/// <param name="Prefix">The prefix of all keys.</param>
/// <param name="Depth">The number of segments after it that a row's prefix has. A segment ends with '/'; a key's leading '/' ends none.</param>
internal sealed record PrefixGrouping(ByteString Prefix, int Depth)
{
    /// <summary>The length of the prefix of a key's row, and whether the key has fewer segments than the depth.</summary>
    public (int Length, bool IsDirect) RowOf(ReadOnlySpan<byte> key)
    {
        // A whole key must get the same row as its sample.
        key = key[..Math.Min(key.Length, SampledVersion.MaxKeyBytes)];
        var length = Prefix.IsEmpty && key is [(byte)'/', ..] ? 1 : Prefix.Length;
        for (var segments = 0; segments < Depth; segments++)
        {
            var slash = key[length..].IndexOf((byte)'/');
            if (slash < 0)
            {
                return (length, true);
            }

            length += slash + 1;
        }

        return (length, false);
    }
}
