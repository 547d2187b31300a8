using Granary.Mvcc.Keys;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Versions;

namespace Granary.Streams.Reading;

/// <summary>A position in the changes of a key range: what a <see cref="FanOut"/> knows of a watcher or a subscription.</summary>
internal class Cursor(KeyRange keys, EventSelection selection, long from)
{
    public KeyRange Keys => keys;

    public EventSelection Selection => selection;

    public CursorState State { get; set; }

    /// <summary>
    /// Nothing before this position is delivered. It is inside a revision only during a catch-up. While the cursor is live, commits of
    /// other keys do not update it; see <see cref="FanOut.FirstUndelivered"/>.
    /// </summary>
    public EventPosition Position { get; set; } = new(from);

    /// <summary>The revision of <see cref="Position"/>.</summary>
    public long Next => Position.Revision;

    /// <summary>Whether the cursor's catch-up may read the compacted history that the <see cref="HistoryPin"/> keeps.</summary>
    public bool PinsHistory { get; set; }

    /// <summary>The cursor's index among the live cursors of the same keys.</summary>
    public int Slot { get; set; }
}
