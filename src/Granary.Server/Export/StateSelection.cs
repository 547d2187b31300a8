using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Server.Export;

/// <summary>The states that an export has been asked for.</summary>
/// <param name="Prefix">That of their keys in the store.</param>
/// <param name="GrainType">The type in their grains' IDs; null for all.</param>
/// <param name="KeyPrefix">What their grains' keys start with, as the export writes them.</param>
internal sealed record StateSelection(ByteString Prefix, string? GrainType, string KeyPrefix)
{
    // orleans/SERVICE/storage/PROVIDER/STATE/TYPE/
    private const int FolderSegments = 6;
    private const int StorageSegments = 3;

    // It has Orleans' own records of subscriptions.
    private const string StreamGrainType = "pubsubrendezvous";

    /// <summary>The grain types that <see cref="RangesIn"/> has met.</summary>
    public SortedSet<string> SeenTypes { get; } = new(StringComparer.Ordinal);

    public bool Includes(PlainKey key) => $"{key}".StartsWith(KeyPrefix, StringComparison.Ordinal);

    /// <summary>Returns the ranges that have the states, in key order. It takes one read for each folder that it passes.</summary>
    public async Task<List<KeyRange>> RangesIn(IKeySource source, CancellationToken cancellationToken)
    {
        List<KeyRange> ranges = [];
        var start = PlainKey.MayBeEncoded(KeyPrefix) ? "" : KeyPrefix;
        var rest = KeyRange.OfPrefix(Prefix);
        while ((await source.Probe(rest, countsOnly: false, cancellationToken)).Kvs is [var first])
        {
            var parts = first.Key.ToStringUtf8().Split('/');
            var isStorage = parts is ["orleans", _, "storage", ..];
            var isChunk = parts is [_, _, _, _, "pieces", { Length: 32 }, _] or [_, _, _, _, "!unfinished", _];
            var segments = !isStorage ? StorageSegments : isChunk && parts[4] != "pieces" ? FolderSegments - 1 : FolderSegments;
            var folder = FolderOf(first.Key, segments);
            if (isStorage && !isChunk && parts.Length > FolderSegments)
            {
                SeenTypes.Add(parts[5]);
                var isWanted = GrainType is null ? parts[5] != StreamGrainType : parts[5] == GrainType;
                var keys = isWanted ? Narrowed([.. folder!.Span, .. ByteString.CopyFromUtf8(start).Span]) : null;
                ranges.AddRange(keys is { } range ? [range] : []);
            }

            var next = folder is null ? KeyRange.Successor(first.Key) : KeyRange.OfPrefix(folder).End;
            if (!rest.Contains(next))
            {
                break;
            }

            rest = new KeyRange(next, rest.End);
        }

        return ranges;
    }

    // Null if the key has fewer segments.
    private static ByteString? FolderOf(ByteString key, int segments)
    {
        var length = 0;
        for (; segments > 0; segments--)
        {
            if (key.Span[length..].IndexOf((byte)'/') is not (>= 0 and var slash))
            {
                return null;
            }

            length += slash + 1;
        }

        return ByteString.CopyFrom(key.Span[..length]);
    }

    // The user may have the permission only for the prefix.
    private KeyRange? Narrowed(byte[] folder) => folder.AsSpan().StartsWith(Prefix.Span) ? KeyRange.OfPrefix(ByteString.CopyFrom(folder))
        : Prefix.Span.StartsWith(folder) ? KeyRange.OfPrefix(Prefix)
        : null;
}
