using System.Diagnostics;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas.Feed;

namespace Granary.Streams.Reading;

/// <summary>Reads a replica's feed as <see cref="Commit"/> items.</summary>
internal static class FeedCommits
{
    /// <summary>The size of a batch, which bounds a subscriber's turn.</summary>
    public const int MaxPerRead = 128;

    public static IReadOnlyList<KeyRange> AllKeys { get; } = [KeyRange.All];

    /// <summary>Reads commits from a revision on. Returns null if the feed has dropped that revision.</summary>
    public static Commit[]? Read(CommitFeed feed, long from) => feed.Read(from, MaxPerRead)?.Select(ToCommit).ToArray();

    /// <summary>Returns a commit whose events are only in history, and which may have changed any key.</summary>
    public static Commit Unlisted(long revision) => new(revision, [], TraceParent: null) { Unlisted = AllKeys };

    /// <summary>Returns a revision's trace context. It is not stored, so only a commit that is still in the feed has one.</summary>
    public static string? FindTraceParent(CommitFeed feed, long revision) =>
        feed.Read(revision, 1) is [var commit] ? TraceParent(commit.Span) : null;

    private static Commit ToCommit(AppliedCommit applied)
    {
        var trace = TraceParent(applied.Span);
        if (!applied.HasEvents)
        {
            return new Commit(applied.Revision, [], trace) { Unlisted = ChangedRanges(applied) };
        }

        var events = new Event[applied.Effects.Count];
        for (var sub = 0; sub < events.Length; sub++)
        {
            events[sub] = applied.EventAt(sub);
        }

        return new Commit(applied.Revision, events, trace);
    }

    private static KeyRange[] ChangedRanges(AppliedCommit applied) =>
        [.. applied.Effects.Select(static effect => effect.Bulk?.Within ?? new KeyRange(effect.KeyValue.Key, ByteString.Empty))];

    private static string? TraceParent(ActivityContext span)
    {
        if (span == default)
        {
            return null;
        }

        var flags = span.TraceFlags.HasFlag(ActivityTraceFlags.Recorded) ? "01" : "00";
        return $"00-{span.TraceId}-{span.SpanId}-{flags}";
    }
}
