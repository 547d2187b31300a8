using System.Text.RegularExpressions;
using Google.Protobuf;
using Granary.Protos;
using Microsoft.Extensions.Primitives;

namespace Granary.Gateway.PlainKeys;

/// <summary>The If-Match and If-None-Match headers of a request.</summary>
internal sealed partial class Preconditions(IHeaderDictionary headers, bool isWrite)
{
    private readonly EntityTag[] _match = Parse(headers.IfMatch, isStrict: true);

    // Ignoring a mistyped condition is harmless in a read, but would make a write unconditional.
    private readonly EntityTag[] _noneMatch = Parse(headers.IfNoneMatch, isStrict: isWrite);

    /// <summary>Whether a write succeeds only if it creates the key.</summary>
    public bool IsCreateOnly => _noneMatch.Contains(EntityTag.Any);

    /// <summary>Whether a tag has a hash, which a txn cannot compare.</summary>
    public bool HasHash => _match.Concat(_noneMatch).Any(static tag => tag.Hash is not null);

    public bool FailsMatch(EntityTag current) => _match.Length > 0 && !_match.Any(tag => tag.Matches(current));

    /// <summary>Whether the client has the current value. A revision alone does not prove that if revisions are reused.</summary>
    public bool FailsNoneMatch(EntityTag current, bool reusesRevisions) =>
        _noneMatch.Any(tag => tag.Matches(current) && (!reusesRevisions || tag.Hash is not null || tag == EntityTag.Any));

    /// <summary>The compares of a conditional write; none if it is unconditional.</summary>
    /// <param name="key">The key.</param>
    /// <param name="current">With <see cref="HasHash"/>, the key's tag if it exists. The compares detect a later change.</param>
    /// <exception cref="Mvcc.Errors.EtcdException">A txn cannot express the condition.</exception>
    public List<Compare> ComparesFor(ByteString key, EntityTag? current)
    {
        return _match.Length > 1
            ? throw KeyRequest.Invalid("If-Match of a write takes one entity tag")
            : [.. _match.Select(tag => Of(tag, isEqual: true)), .. _noneMatch.Select(tag => Of(tag, isEqual: false))];

        // A key that does not exist has the mod revision 0.
        Compare Of(EntityTag tag, bool isEqual) => new()
        {
            Key = key,
            Target = Compare.Types.CompareTarget.Mod,
            Result = isEqual == (tag != EntityTag.Any) ? Compare.Types.CompareResult.Equal : Compare.Types.CompareResult.NotEqual,
            ModRevision = tag == EntityTag.Any ? 0 : (tag.Hash is null || tag == current ? tag : EntityTag.Foreign).ModRevision,
        };
    }

    private static EntityTag[] Parse(StringValues header, bool isStrict)
    {
        if (header.Count == 0)
        {
            return [];
        }

        var tags = ListItem().Matches(header.ToString()).Select(static item => EntityTag.Parse(item.Value)).DefaultIfEmpty().ToList();
        return isStrict && tags.Contains(null)
            ? throw KeyRequest.Invalid("If-Match and If-None-Match take *, a key's ETag, or its mod revision, such as \"17\"")
            : [.. tags.Select(static tag => tag ?? EntityTag.Foreign)];
    }

    // A quoted tag may contain commas.
    [GeneratedRegex("""(?:"[^"]*"|[^,\s])+""")]
    private static partial Regex ListItem();
}
