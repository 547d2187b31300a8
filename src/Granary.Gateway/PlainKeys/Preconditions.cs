using System.Globalization;
using Google.Protobuf;
using Granary.Protos;
using Microsoft.Extensions.Primitives;

namespace Granary.Gateway.PlainKeys;

/// <summary>The If-Match and If-None-Match headers of a request. An entity tag is a key's mod revision, and 0 stands for a key that does not exist.</summary>
internal sealed class Preconditions(IHeaderDictionary headers)
{
    // Stands for *, which matches any key that exists.
    private const long Any = -1;

    private readonly long[] _match = Parse(headers.IfMatch);
    private readonly long[] _noneMatch = Parse(headers.IfNoneMatch);

    /// <summary>Whether a write succeeds only if it creates the key.</summary>
    public bool IsCreateOnly => _noneMatch.Contains(Any);

    public static string TagOf(long modRevision) => FormattableString.Invariant($"\"{modRevision}\"");

    public bool FailsMatch(long modRevision) => _match.Length > 0 && !Matches(_match, modRevision);

    public bool FailsNoneMatch(long modRevision) => Matches(_noneMatch, modRevision);

    /// <summary>The compares of a conditional write; none if it is unconditional.</summary>
    /// <exception cref="Mvcc.Errors.EtcdException">A txn cannot express the condition.</exception>
    public List<Compare> ComparesFor(ByteString key)
    {
        return _match.Length > 1
            ? throw KeyRequest.Invalid("If-Match of a write takes one entity tag")
            : [.. _match.Select(tag => Of(tag, isEqual: true)), .. _noneMatch.Select(tag => Of(tag, isEqual: false))];

        Compare Of(long tag, bool isEqual) => new()
        {
            Key = key,
            Target = Compare.Types.CompareTarget.Mod,
            Result = isEqual == (tag != Any) ? Compare.Types.CompareResult.Equal : Compare.Types.CompareResult.NotEqual,
            ModRevision = tag == Any ? 0 : tag,
        };
    }

    private static bool Matches(long[] tags, long modRevision) => modRevision != 0 && (tags.Contains(Any) || tags.Contains(modRevision));

    // A shell easily removes the quotes, and a proxy that compresses makes the tag weak. Neither changes the revision that it names.
    private static long[] Parse(StringValues header) => header.Count == 0 ? [] : Array.ConvertAll(header.ToString().Split(',', StringSplitOptions.TrimEntries), static tag =>
        tag == "*" ? Any
        : long.TryParse(tag.AsSpan(tag.StartsWith("W/", StringComparison.Ordinal) ? 2 : 0).Trim('"'), NumberStyles.None, CultureInfo.InvariantCulture, out var revision) && revision > 0 ? revision
        : throw KeyRequest.Invalid("If-Match and If-None-Match take * or a key's ETag, such as \"17\""));
}
