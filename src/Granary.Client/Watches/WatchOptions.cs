using Granary.Client.Connections;
using Granary.Protos;

namespace Granary.Client;

/// <summary>Options for a watch.</summary>
public sealed record WatchOptions
{
    /// <summary>The first revision to deliver, or 0 to deliver the changes made after the watch starts.</summary>
    public long StartRevision { get; init; }

    /// <summary>Whether events include the previous key-value, unless it has been compacted.</summary>
    public bool ReturnPrevious { get; init; }

    /// <summary>Whether to filter out puts.</summary>
    public bool ExcludePuts { get; init; }

    /// <summary>Whether to filter out deletions.</summary>
    public bool ExcludeDeletions { get; init; }

    /// <summary>
    /// Whether to also deliver progress updates without events: when the watch starts, and periodically while it is idle.
    /// </summary>
    public bool ReportProgress { get; init; }

    /// <summary>A revision that the store has reported, or 0. Unlike the start revision, it cannot be in the future.</summary>
    internal long KnownRevision { get; private init; }

    /// <summary>The cluster that has reported that revision, or 0 if it is unknown.</summary>
    internal ulong KnownCluster { get; private init; }

    /// <summary>Through which its owner asks for progress updates, or null.</summary>
    internal WatchProgress? Progress { get; init; }

    /// <summary>Returns the options of a watch that continues a read.</summary>
    internal static WatchOptions After(long revision, ulong cluster = 0) =>
        new() { StartRevision = revision + 1, KnownRevision = revision, KnownCluster = cluster };

    internal WatchCreateRequest Request(KeyRange range, long start)
    {
        var request = new WatchCreateRequest
        {
            Key = range.Key.Wrapped,
            RangeEnd = range.End.Wrapped,
            StartRevision = start,
            PrevKv = ReturnPrevious,
            Fragment = true,

            // Always requested: otherwise an idle watch would resume from a revision that may have been compacted by then.
            ProgressNotify = true,
        };
        if (ExcludePuts)
        {
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Noput);
        }

        if (ExcludeDeletions)
        {
            request.Filters.Add(WatchCreateRequest.Types.FilterType.Nodelete);
        }

        return request;
    }
}
