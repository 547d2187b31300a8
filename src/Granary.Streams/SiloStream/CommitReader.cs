using System.Diagnostics;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Streams.SiloStream;

/// <summary>
/// Reads the replica's commits from any revision that is not compacted: from the in-memory feed, or from the store for older ones.
/// </summary>
internal static class CommitReader
{
    // Limits of one read. They bound a consumer's batch and the time that the agent spends on one consumer.
    private const int MaxCommits = 128;
    private const int MaxEventsFromStore = 1024;

    // An unlisted commit with more ranges than this is reported as changing all keys.
    private const int MaxRanges = 64;

    // A commit that is read from the store is unlisted if it exceeds either limit.
    private const int MaxListedEvents = 4096;
    private const int MaxListedBytes = 8 << 20;

    /// <summary>Reads commits from a revision on. Returns an empty array for a future revision, and null for a compacted one.</summary>
    public static Commit[]? Read(Replica replica, long from, int max = MaxCommits) =>
        replica.Feed.Read(from, Math.Min(max, MaxCommits)) is { } commits
            ? Array.ConvertAll([.. commits], ToCommit)
            : ReadStore(replica, from, max);

    private static Commit ToCommit(AppliedCommit applied)
    {
        if (!applied.IsListed)
        {
            return new Commit(
                applied.Revision,
                [],
                TraceParent(applied.Span),
                applied.Effects.Count > MaxRanges ? [Range(KeyRange.All)] : [.. applied.Effects.Select(static effect => Range(Keys(effect)))]);
        }

        var events = new Event[applied.Effects.Count];
        for (var sub = 0; sub < events.Length; sub++)
        {
            events[sub] = applied.EventAt(sub);
        }

        return new Commit(applied.Revision, events, TraceParent(applied.Span));
    }

    public static string? TraceParent(ActivityContext span) =>
        span == default ? null : $"00-{span.TraceId}-{span.SpanId}-{(span.TraceFlags.HasFlag(ActivityTraceFlags.Recorded) ? "01" : "00")}";

    private static Commit[]? ReadStore(Replica replica, long from, int max)
    {
        using var view = replica.View();
        if (from < view.CompactedRevision)
        {
            return null;
        }

        var commits = new List<Commit>();
        var read = 0;
        while (from <= view.Revision && commits.Count < Math.Min(max, MaxCommits) && read < MaxEventsFromStore)
        {
            var commit = ReadCommit(view, from);
            commits.Add(commit);
            read += commit.Events.Count;
            from = commit.Revision + 1;
        }

        return [.. commits];
    }

    /// <summary>
    /// Reads the next commit from the store. It exists, because every revision has changes and compaction keeps the events of the compacted
    /// revision.
    /// </summary>
    private static Commit ReadCommit(ReplicaView view, long from)
    {
        var events = new List<Event>();
        var bytes = 0L;
        foreach (var change in view.WatchedEvents(new EventPosition(from), view.Revision))
        {
            if (events.Count > 0 && change.Revision != events[0].Kv.ModRevision)
            {
                break;
            }

            if (events.Count == MaxListedEvents || bytes > MaxListedBytes)
            {
                return new Commit(change.Revision, [], null, [Range(KeyRange.All)]);
            }

            var @event = view.ReadEvent(change, withPrevious: true);
            events.Add(@event);
            bytes += @event.CalculateSize();
        }

        return new Commit(events.Count > 0 ? events[0].Kv.ModRevision : view.Revision, [.. events], null);
    }

    private static KeyRange Keys(in Effect effect) => effect.Bulk?.Within ?? new KeyRange(effect.Pair.Key, ByteString.Empty);

    private static CommitRange Range(KeyRange keys) => new(keys.Start, keys.End);
}
