using System.Globalization;
using System.Security.Cryptography;
using Google.Protobuf;
using Granary.Protos;

namespace Granary.Gateway.PlainKeys;

/// <summary>Identifies a version of a key by its mod revision and a hash of its value.</summary>
/// <remarks>
/// Revisions repeat after a restore or the restart of an in-memory store. The cluster ID would not tell those apart, because it can repeat
/// too. The ETag header has no hash, because programs read it as the mod revision.
/// </remarks>
internal readonly record struct EntityTag(long ModRevision, string? Hash = null)
{
    /// <summary>Stands for <c>*</c>, which matches any key that exists.</summary>
    public static readonly EntityTag Any = new(-1);

    /// <summary>Matches no key.</summary>
    public static readonly EntityTag Foreign = new(long.MaxValue);

    private const int HashBytes = 8;

    public static EntityTag Of(KeyValue keyValue) => Of(keyValue.ModRevision, keyValue.Value);

    public static EntityTag Of(long modRevision, ByteString value) =>
        new(modRevision, Convert.ToHexStringLower(SHA256.HashData(value.Span), 0, HashBytes));

    /// <summary>Returns null if the text is neither a tag of this server nor a well-formed tag of another.</summary>
    public static EntityTag? Parse(string text)
    {
        if (text == "*")
        {
            return Any;
        }

        // A shell easily removes the quotes, and a proxy that compresses makes the tag weak. Neither changes the version that it names.
        var strong = text.StartsWith("W/", StringComparison.Ordinal) ? text[2..] : text;
        var parts = strong.Trim('"').Split('-', 2);
        if (long.TryParse(parts[0], NumberStyles.None, CultureInfo.InvariantCulture, out var revision) && revision > 0
            && parts is [_] or [_, { Length: 2 * HashBytes }])
        {
            return new EntityTag(revision, parts.ElementAtOrDefault(1));
        }

        // "*" and "0" are attempts to say whether the key must exist.
        return strong is ['"', _, .., '"'] && parts is not ["*" or "0"] ? Foreign : null;
    }

    public bool Matches(EntityTag current) => this == Any || (ModRevision == current.ModRevision && (Hash is null || Hash == current.Hash));

    public override string ToString() => FormattableString.Invariant($"\"{ModRevision}-{Hash}\"");
}
