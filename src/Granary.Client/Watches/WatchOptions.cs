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
