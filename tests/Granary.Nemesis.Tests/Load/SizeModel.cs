using Granary.Nemesis.Tests.Histories;

namespace Granary.Nemesis.Tests.Load;

/// <summary>The size of the data and its history, as it follows from the events and the compactions. It is thread-safe.</summary>
/// <param name="maxBytes">The size at which writes have to wait for a compaction.</param>
internal sealed class SizeModel(long maxBytes)
{
    // What the quota counts for a version in addition to its key and value.
    private const int VersionBytes = 64;

    private readonly System.Threading.Lock _gate = new();

    // The versions that a compaction to their revision removes: replaced ones, and deletions.
    private readonly Queue<(long Revision, long Bytes)> _history = new();
    private long _reservedBytes;

    public long LiveBytes { get; private set; }

    public long HistoryBytes { get; private set; }

    /// <summary>The largest sum of the two so far.</summary>
    public long PeakBytes { get; private set; }

    public static long BytesOf(string key, string value) => key.Length + Payload.SizeOf(value) + VersionBytes;

    public void Add(Change change)
    {
        var replaced = change.Previous is null ? 0 : BytesOf(change.Key, change.Previous);
        var added = BytesOf(change.Key, change.Value ?? "");
        var (live, obsolete) = change.Value is null ? (0, replaced + added) : (added, replaced);
        lock (_gate)
        {
            _history.Enqueue((change.Revision, obsolete));
            LiveBytes += live - replaced;
            HistoryBytes += obsolete;
            PeakBytes = Math.Max(PeakBytes, LiveBytes + HistoryBytes);
        }
    }

    /// <summary>Accounts for a compaction that is known to be committed.</summary>
    public void Compact(long revision)
    {
        lock (_gate)
        {
            while (_history.TryPeek(out var oldest) && oldest.Revision <= revision)
            {
                HistoryBytes -= _history.Dequeue().Bytes;
            }
        }
    }

    /// <summary>Reserves space for a write in flight.</summary>
    public bool TryReserve(long bytes)
    {
        lock (_gate)
        {
            var fits = bytes == 0 || LiveBytes + HistoryBytes + _reservedBytes + bytes <= maxBytes;
            _reservedBytes += fits ? bytes : 0;
            return fits;
        }
    }

    public void Release(long bytes)
    {
        lock (_gate)
        {
            _reservedBytes -= bytes;
        }
    }
}
