using System.Globalization;
using System.Text.RegularExpressions;

namespace Granary.Settings;

/// <summary>Parses the values of settings. It accepts what etcd accepts in a flag or in YAML, and also units for sizes and days in durations.</summary>
internal static partial class FlagValues
{
    private const string Prefixes = "KMGTP";

    // This many of the largest unit still fit into a decimal.
    private const decimal MaxUnits = 1e13m;

    // The range of Go's durations.
    private static readonly TimeSpan LongestDuration = TimeSpan.FromDays(290 * 365);

    public static int PositiveInt(string text) => (int)InRange(text, Number(text), 1, int.MaxValue, "a positive number");

    public static uint UnsignedInt(string text) => (uint)InRange(text, Number(text), 0, uint.MaxValue, $"a number from 0 to {uint.MaxValue}");

    public static long UnsignedLong(string text) => InRange(text, Number(text), 0, long.MaxValue, "a non-negative number");

    public static long Long(string text) => InRange(text, Number(text), long.MinValue, long.MaxValue, "a number");

    public static long Count(string text, long minimum, long maximum) =>
        InRange(text, Number(text), minimum, maximum, $"a whole number of at least {minimum}");

    /// <summary>Parses a limit for which 0 selects the default, as in etcd. A value above what the server can use is reduced to that.</summary>
    public static int Limit(string text, int whenZero) => UnsignedLong(text) is > 0 and var value ? (int)Math.Min(value, int.MaxValue) : whenZero;

    /// <summary>Parses a number of bytes, optionally with a unit: KiB or Ki to PiB are powers of 1024, and kB or k to PB are powers of 1000.</summary>
    public static long Bytes(string text, long minimum = 1, long maximum = long.MaxValue)
    {
        var bytes = Number(text);
        if (bytes is null && Size().Match(text.Trim()) is { Success: true, Groups: var parts })
        {
            var power = parts[2].Success ? Prefixes.IndexOf(parts[2].Value, StringComparison.OrdinalIgnoreCase) + 1 : 0;
            var count = CountOfUnits(parts[1].Value, isBytes: power == 0);
            bytes = count < MaxUnits ? decimal.Floor(count.Value * (decimal)Math.Pow(parts[3].Success ? 1024 : 1000, power)) : null;
        }

        var range = maximum < long.MaxValue ? $" from {minimum} to {maximum} bytes" : minimum > 0 ? " above 0" : "";
        return InRange(text, bytes, minimum, maximum, $"a size{range}, such as 1048576, 64MiB or 8GiB");
    }

    /// <summary>Parses Go's and YAML 1.1's spellings of a boolean.</summary>
    public static bool Bool(string text) => AsBool(text) ?? throw new FormatException($"\"{text}\" is neither true nor false");

    /// <summary>Like <see cref="Bool"/>, but returns null if the text is not a boolean.</summary>
    public static bool? AsBool(string text) => text.ToLowerInvariant() switch
    {
        "1" or "t" or "true" or "y" or "yes" or "on" => true,
        "0" or "f" or "false" or "n" or "no" or "off" => false,
        _ => null,
    };

    public static bool IsFalse(string text) => AsBool(text) is false;

    /// <summary>Parses a duration such as 300ms, 1m30s or 7d. A negative one means zero, which disables the feature or selects its default.</summary>
    public static TimeSpan Duration(string text)
    {
        if (text is "0")
        {
            return TimeSpan.Zero;
        }

        var match = DurationParts().Match(text);
        var seconds = match.Groups[1].Captures.Zip(match.Groups[2].Captures).Sum(static part => double.Parse(part.First.Value, CultureInfo.InvariantCulture) * part.Second.Value switch
        {
            "ns" => 1e-9,
            "ms" => 1e-3,
            "s" => 1,
            "m" => 60,
            "h" => 3600,
            "d" => 86400,
            _ => 1e-6,
        });
        return !match.Success || seconds > LongestDuration.TotalSeconds ? throw new FormatException($"\"{text}\" is not a duration such as 300ms, 1m30s or 7d")
            : text.StartsWith('-') ? TimeSpan.Zero
            : TimeSpan.FromTicks((long)Math.Ceiling(Math.Round(seconds * TimeSpan.TicksPerSecond, 3)));
    }

    /// <summary>
    /// Parses an integer in decimal, hexadecimal or exponent form; null if the text is not an integer. Helm writes large numbers as
    /// 8.589934592e+09. Thousands may be separated, but not by a single point: 50.000 is 50 in some countries and 50000 in others.
    /// </summary>
    public static decimal? Number(string text)
    {
        text = text.Trim();
        if (OnePointGroup().IsMatch(text))
        {
            return null;
        }

        var separator = Grouped().Match(text) is { Success: true } grouped ? grouped.Groups[1].Value : "_";
        var digits = text.Replace(separator, "", StringComparison.Ordinal);
        if (digits is ['0', 'x' or 'X', .. var hexadecimal])
        {
            return ulong.TryParse(hexadecimal, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var bits) ? bits : null;
        }

        return decimal.TryParse(digits, NumberStyles.Float, CultureInfo.InvariantCulture, out var value) && decimal.IsInteger(value) ? decimal.Truncate(value) : null;
    }

    public static IReadOnlyList<string> List(string text) =>
        text.Split(',', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries) is { Length: > 0 } items
            ? items
            : throw new FormatException("the list is empty");

    /// <summary>Host names without a final dot, and IP addresses.</summary>
    public static IReadOnlyList<string> Hosts(string text) =>
    [
        .. List(text).Select(static host => Uri.CheckHostName(host) == UriHostNameType.Unknown
            ? throw new FormatException($"\"{host}\" is not a host name or an IP address: write it without a scheme, port or wildcard")
            : host.TrimEnd('.')),
    ];

    /// <summary>URLs by which others reach this server.</summary>
    public static IReadOnlyList<string> Urls(string text)
    {
        var urls = List(text).Select(ListenUrl.WithBrackets).ToList();
        foreach (var url in urls)
        {
            if (!Uri.TryCreate(url, UriKind.Absolute, out var parsed) || parsed.Scheme is not ("http" or "https" or "unix" or "unixs"))
            {
                throw new FormatException($"\"{url}\" is not a URL");
            }
        }

        return urls;
    }

    // Before a larger unit than bytes a fraction is common, so there a single point is a decimal point, and a single comma may be one.
    private static decimal? CountOfUnits(string text, bool isBytes)
    {
        if (!(isBytes && OnePointGroup().IsMatch(text))
            && decimal.TryParse(text, NumberStyles.AllowDecimalPoint, CultureInfo.InvariantCulture, out var count))
        {
            return count;
        }

        return !isBytes && text.AsSpan().Count(',') == 1 ? null : Number(text);
    }

    private static long InRange(string text, decimal? value, long minimum, long maximum, string expected)
    {
        if (value >= minimum && value <= maximum)
        {
            return (long)value.Value;
        }

        if (value is null && OneSeparator().Match(text.Trim()) is { Success: true, Groups: var parts })
        {
            var (whole, rest, unit) = (parts[1].Value, parts[3].Value, parts[4].Value);
            var fraction = $"{whole}.{rest}".TrimEnd('0').TrimEnd('.');
            var other = rest == "000" || unit.Trim() is not ("" or "B" or "b") ? $" or {fraction}{unit}" : "";
            throw new FormatException(
                $"\"{text}\" is ambiguous, because \"{parts[2]}\" can separate thousands or decimals: write {whole}{rest}{unit}{other}");
        }

        var hint = value switch
        {
            null when text.Contains(',', StringComparison.Ordinal) => "; a comma can only separate thousands",
            _ when value > maximum => $"; the maximum is {maximum}",
            _ => "",
        };
        throw new FormatException($"\"{text}\" is not {expected}{hint}");
    }

    [GeneratedRegex(@"^[+-]?[1-9][0-9]{0,2}([,.' \u00a0\u202f\u2019])[0-9]{3}(?:\1[0-9]{3})*$")]
    private static partial Regex Grouped();

    [GeneratedRegex(@"^[+-]?[1-9][0-9]{0,2}\.[0-9]{3}$")]
    private static partial Regex OnePointGroup();

    [GeneratedRegex("^([1-9][0-9]{0,2})([.,])([0-9]{3})( ?(?:[KMGTP]i?)?B?)$", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex OneSeparator();

    [GeneratedRegex(@"^([0-9]\P{L}*?)\s?(?:([KMGTP])(i)?B?|B)$", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Size();

    [GeneratedRegex(@"^[+-]?(?:([0-9]+(?:\.[0-9]*)?|\.[0-9]+)(ns|us|\u00b5s|\u03bcs|ms|s|m|h|d))+$")]
    private static partial Regex DurationParts();
}
