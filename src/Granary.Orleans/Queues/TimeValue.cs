using System.Globalization;
using Granary.Client;

namespace Granary.Orleans.Queues;

/// <summary>The value of a scheduled item's time key. It is a stored format.</summary>
/// <param name="Position">The item's position among those of its write.</param>
/// <param name="ItemBytes">The size of the item's value.</param>
internal readonly record struct TimeValue(int Position, int ItemBytes)
{
    // An earlier release has left the value empty.
    private const int AssumedBytes = 512;

    public static TimeValue Parse(Bytes value)
    {
        var separator = value.Span.IndexOf((byte)' ');
        return separator > 0 && int.TryParse(value.Span[..separator], NumberStyles.None, null, out var position)
            && int.TryParse(value.Span[(separator + 1)..], NumberStyles.None, null, out var bytes)
            ? new TimeValue(position, bytes)
            : new TimeValue(Position: 0, AssumedBytes);
    }

    public Bytes Encode() => string.Create(CultureInfo.InvariantCulture, $"{Position} {ItemBytes}");
}
