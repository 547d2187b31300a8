using System.Globalization;
using System.Text;
using Granary.Client;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>What an entry or a dead letter counts for. Its key ends with this, so a producer measures a backlog from the keys.</summary>
/// <param name="Namespace">A hash of the stream's namespace; 0 in a key of a release that did not record it.</param>
/// <param name="Stream">A hash of the stream, or 0 likewise.</param>
/// <param name="ValueBytes">The size of the value.</param>
internal readonly record struct Charge(uint Namespace, uint Stream, long ValueBytes)
{
    /// <summary>What the reading silo keeps for a stream that has items.</summary>
    public const int BytesPerStream = 768;

    // For the key, and what the store and the reading silo keep about it.
    private const int OverheadBytes = 256;
    private const int HashLength = 8;

    // REVISION-QUEUE-GUID-BYTES-INDEX-SUBSCRIPTION, where BYTES is the size of the whole entry.
    private const int PartsOfEarlierLetter = 6;

    public long Bytes => ValueBytes + OverheadBytes;

    public string KeySuffix => string.Create(CultureInfo.InvariantCulture, $"{Namespace:x8}{Stream:x8}-{ValueBytes}");

    public static Charge Of(StreamId stream, long valueBytes) =>
        new(StableHash.ComputeHash(stream.Namespace.Span), (uint)stream.GetHashCode(), valueBytes);

    /// <summary>A key of another form counts only for its overhead.</summary>
    public static Charge Of(Bytes key)
    {
        var name = key.Span[(key.Span.LastIndexOf((byte)'/') + 1)..];
        var separators = name.Count((byte)'-');
        if (separators + 1 == PartsOfEarlierLetter)
        {
            var parts = key.ToString().Split('-');
            var isFirstOfEntry = parts[^2].All(static digit => digit == '0');
            return new Charge(0, 0, isFirstOfEntry ? Size(Encoding.UTF8.GetBytes(parts[^3])) : 0);
        }

        var last = name.LastIndexOf((byte)'-');
        var bytes = Size(name[(last + 1)..]);
        if (separators < 2 || last < 2 * HashLength)
        {
            return new Charge(0, 0, bytes);
        }

        return new Charge(Hash(name[(last - (2 * HashLength))..]), Hash(name[(last - HashLength)..]), bytes);
    }

    private static int Size(ReadOnlySpan<byte> text) => int.TryParse(text, NumberStyles.None, null, out var size) ? size : 0;

    private static uint Hash(ReadOnlySpan<byte> text) =>
        uint.TryParse(text[..HashLength], NumberStyles.AllowHexSpecifier, null, out var hash) ? hash : 0;
}
