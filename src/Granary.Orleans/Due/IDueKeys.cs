using System.Globalization;
using System.Text;
using Granary.Client;

namespace Granary.Orleans.Due;

/// <summary>Keys that are ordered by the time at which each is due.</summary>
internal interface IDueKeys
{
    /// <summary>What the keys stand for, in a log message.</summary>
    string Description { get; }

    /// <summary>The text of <see cref="TimeText"/> follows it in each key. It changes when an index is built again.</summary>
    Bytes Prefix { get; }

    /// <summary>Returns the prefix of the keys that must be taken together with one, because the store does not have their order.</summary>
    Bytes GroupOf(Bytes key);

    /// <summary>Acts on keys that are due, and deletes them. Silos may do so concurrently, and again if a key stays.</summary>
    /// <remarks>The work can outlast the task. The token ends it when the silo stops.</remarks>
    Task Take(IReadOnlyList<KeyValue> keys, CancellationToken cancellationToken);

    /// <summary>Takes the due keys that need not wait for the earlier ones that are being read. All are offered again.</summary>
    Task TakeAhead(IReadOnlyList<KeyValue> keys, CancellationToken cancellationToken);
}

/// <summary>A time in UTC as text that sorts as the times do. It is a stored format.</summary>
internal static class TimeText
{
    private const string Format = "'d'yyyy-MM-dd'T'HH:mm:ss.fffffff";
    private const int Length = 28;

    public static string Of(DateTime time) => time.ToString(Format, CultureInfo.InvariantCulture);

    /// <summary>Returns the first key after all that have a time, or an earlier one, after a prefix.</summary>
    public static Bytes KeyAfter(Bytes prefix, DateTime time) =>
        KeyRange.Prefix((byte[])[.. prefix.Span, .. Encoding.UTF8.GetBytes(Of(time))]).End;

    /// <summary>Reads the time that follows a key's prefix. Any other text counts as the earliest time.</summary>
    public static DateTime Parse(Bytes prefix, Bytes key)
    {
        var text = key.Span[prefix.Length..];
        var start = Encoding.UTF8.GetString(text[..Math.Min(text.Length, Length)]);
        return DateTime.TryParseExact(start, Format, CultureInfo.InvariantCulture, DateTimeStyles.None, out var time) ? time : default;
    }
}
