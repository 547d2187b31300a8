using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Streams.Reading;

namespace Granary.Grains.Watches;

/// <summary>One watcher: a cursor whose events go to the send buffer of a watch stream.</summary>
internal sealed class Watcher(WatchStream stream, long id, KeyRange keys, WatchCreateRequest request, long next)
    : Cursor(keys, SelectionOf(request), next)
{
    public WatchStream Stream => stream;

    public long Id => id;

    /// <summary>The start revision that the client requested; 0 to start after the current revision.</summary>
    public long StartRevision { get; } = request.StartRevision;

    public bool WantsProgress { get; } = request.ProgressNotify;

    /// <summary>Null for a watcher of the server itself, which cannot lose its permission.</summary>
    public WatchGrant? Grant { get; init; }

    /// <summary>Whether part of the revision <see cref="Cursor.Next"/> has been delivered as a fragment.</summary>
    public bool IsInFragments { get; set; }

    /// <summary>Set by the stream's sender if it has skipped a response that was too large.</summary>
    public bool IsAbandoned { get; set; }

    /// <summary>Whether nothing was sent since its progress was last due.</summary>
    public bool IsQuiet { get; set; } = true;

    private static EventSelection SelectionOf(WatchCreateRequest request) => new()
    {
        OmitsPuts = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Noput),
        OmitsDeletes = request.Filters.Contains(WatchCreateRequest.Types.FilterType.Nodelete),
        HasPrevKv = request.PrevKv,
        MaySplitRevision = request.Fragment,
    };
}
