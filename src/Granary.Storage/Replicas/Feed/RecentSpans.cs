using System.Buffers.Binary;
using System.Diagnostics;

namespace Granary.Storage.Replicas.Feed;

/// <summary>
/// The trace contexts of the latest sampled groups of commits. The log has no trace contexts, so the leader sends this list to its
/// followers with each message that lets them apply records. It is empty without tracing, and losing it loses only a link in a trace.
/// </summary>
public sealed class RecentSpans
{
    // An entry has the group's first and last revision (big-endian), its trace ID and its span ID. Entries are in revision order.
    private const int EntryBytes = 8 + 8 + 16 + 8;
    private const int MaxBytes = 32 * EntryBytes;

    // The list is cleared after this many unsampled revisions, so that it is not sent forever.
    private const int MaxAgeRevisions = 1024;

    private volatile byte[] _entries = [];

    /// <summary>The list in its wire format. It must not be modified.</summary>
    public byte[] Encoded => _entries;

    /// <summary>Adopts the leader's list, unless it is malformed or not newer than this one.</summary>
    public void Import(ReadOnlySpan<byte> encoded)
    {
        if (encoded.Length <= MaxBytes && encoded.Length % EntryBytes == 0 && LastRevision(encoded) > LastRevision(_entries))
        {
            _entries = encoded.ToArray();
        }
    }

    /// <summary>Sets the spans of commits that are about to be published.</summary>
    /// <param name="commits">At least one commit.</param>
    /// <param name="span">Their span, if this member is the leader and has sampled them.</param>
    internal void Assign(List<AppliedCommit> commits, ActivityContext span)
    {
        var (first, entries) = (commits[0].Revision, _entries);
        if (span != default || first <= LastRevision(entries))
        {
            for (var i = 0; i < commits.Count; i++)
            {
                commits[i] = commits[i] with { Span = span != default ? span : Find(entries, commits[i].Revision) };
            }
        }

        if (span.TraceFlags.HasFlag(ActivityTraceFlags.Recorded))
        {
            Span<byte> entry = stackalloc byte[EntryBytes];
            BinaryPrimitives.WriteInt64BigEndian(entry, first);
            BinaryPrimitives.WriteInt64BigEndian(entry[8..], commits[^1].Revision);
            span.TraceId.CopyTo(entry[16..32]);
            span.SpanId.CopyTo(entry[32..]);
            _entries = [.. entries.AsSpan(entries.Length == MaxBytes ? EntryBytes : 0), .. entry];
        }
        else if (entries.Length > 0 && first - MaxAgeRevisions > LastRevision(entries))
        {
            _entries = [];
        }
    }

    private static ActivityContext Find(ReadOnlySpan<byte> entries, long revision)
    {
        for (; !entries.IsEmpty; entries = entries[EntryBytes..])
        {
            var entry = entries[..EntryBytes];
            if (BinaryPrimitives.ReadInt64BigEndian(entry) <= revision && revision <= LastRevision(entry))
            {
                var (trace, span) = (ActivityTraceId.CreateFromBytes(entry[16..32]), ActivitySpanId.CreateFromBytes(entry[32..]));
                return new ActivityContext(trace, span, ActivityTraceFlags.Recorded);
            }
        }

        return default;
    }

    private static long LastRevision(ReadOnlySpan<byte> entries) =>
        entries.IsEmpty ? 0 : BinaryPrimitives.ReadInt64BigEndian(entries[^EntryBytes..][8..]);
}
