using System.Globalization;
using Granary.Orleans.Models;

namespace Granary.Server.Export;

/// <summary>A grain's key as its application writes it. The grain's ID has an integer in hexadecimal, and a Guid without dashes.</summary>
/// <param name="Text">The key without its extension.</param>
/// <param name="IsNumber">Whether it is an integer.</param>
/// <param name="Extension">That of a compound key.</param>
internal sealed record PlainKey(string Text, bool IsNumber = false, string? Extension = null)
{
    /// <param name="key">The key in the grain's ID.</param>
    /// <param name="kind">One of <see cref="KeyKinds"/>, or null.</param>
    public static PlainKey Of(string key, string? kind)
    {
        var parts = key.Split('+', 2);
        return kind switch
        {
            KeyKinds.Integer when long.TryParse(parts[0], NumberStyles.AllowHexSpecifier, provider: null, out var number) =>
                new(number.ToString(CultureInfo.InvariantCulture), IsNumber: true, parts.ElementAtOrDefault(1)),
            KeyKinds.Guid when Guid.TryParseExact(parts[0], "N", out var id) => new($"{id}", IsNumber: false, parts.ElementAtOrDefault(1)),
            _ => new(key),
        };
    }

    /// <summary>Whether an integer or a Guid may start with a text, so that a grain's ID would not.</summary>
    public static bool MayBeEncoded(string prefix) => prefix.Split('+')[0].All(static one => one == '-' || char.IsAsciiHexDigit(one));

    public override string ToString() => Extension is null ? Text : $"{Text}+{Extension}";
}
