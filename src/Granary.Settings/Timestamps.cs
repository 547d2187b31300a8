using System.Globalization;
using System.Text.RegularExpressions;

namespace Granary.Settings;

/// <summary>Parses a time as common tools print it, if it identifies one instant.</summary>
internal static partial class Timestamps
{
    // With the offset first: ISO 8601, Go's log package, the names of backup objects, HTTP and mail, and `date` and git.
    private static readonly string[] Formats =
    [
        .. from layout in (string[])["yyyy-MM-dd'T'#", "yyyy-MM-dd #", "yyyy/MM/dd #", "d MMM yyyy #", "MMM d # yyyy"]
           from weekday in (string[])["", "ddd ", "ddd, "]
           from clock in (string[])["HH:mm:ss.FFFFFFF", "HH:mm", "hh:mm:ss tt"]
           select "zzz " + weekday + layout.Replace("#", clock, StringComparison.Ordinal),
        "zzz yyyyMMdd'T'HHmmss.FFFFFFF",
    ];

    /// <summary>Returns null for other text, and for a time without a zone or with only an abbreviation such as CST.</summary>
    public static DateTimeOffset? Parse(string text)
    {
        text = string.Join(' ', text.ToUpperInvariant().Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries));
        if (UnixSeconds().IsMatch(text))
        {
            return DateTimeOffset.FromUnixTimeMilliseconds((long)(decimal.Parse(text.AsSpan(1), CultureInfo.InvariantCulture) * 1000));
        }

        if (Zoned().Match(Fraction().Replace(text, ".$1")) is not { Success: true, Groups: var parts })
        {
            return null;
        }

        var offset = parts["hours"].Success ? $"{parts["hours"]}:{parts["minutes"].Value.PadLeft(2, '0')}" : "+00:00";
        var normalized = $"{offset} {parts["local"]}{parts["year"]}";
        return DateTimeOffset.TryParseExact(normalized, Formats, CultureInfo.InvariantCulture, DateTimeStyles.None, out var time)
            ? time
            : null;
    }

    [GeneratedRegex(@"^@[0-9]{1,11}(\.[0-9]{1,9})?$")]
    private static partial Regex UnixSeconds();

    // .NET parses at most seven digits.
    [GeneratedRegex("[.,]([0-9]{1,7})[0-9]*")]
    private static partial Regex Fraction();

    // After the offset, Go prints the name of the zone and its monotonic clock.
    [GeneratedRegex("^(?<local>.+?) ?(Z|UTC|GMT|(?<hours>[+-][0-9]{2})(:?(?<minutes>[0-9]{2}))?( [A-Z]{3,5}| [+-][0-9]{2,4})?)"
        + "( M=[+-][0-9.]+)?(?<year> [0-9]{4})?$")]
    private static partial Regex Zoned();
}
