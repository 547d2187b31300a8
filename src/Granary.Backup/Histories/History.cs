using Granary.Backup.Format;

namespace Granary.Backup.Histories;

/// <summary>The objects of one log: those of its newest term, and those of each earlier term up to the index at which the next term took over.</summary>
/// <remarks>
/// A cluster usually has one history. It has several if its log has forked, as when a copy of a data directory is started. The histories then share the objects
/// from before the fork. Within one history a log index identifies a record, so objects are linked by their indexes alone.
/// </remarks>
public sealed class History
{
    // The last log index of each term, by its leader.
    private readonly IReadOnlyDictionary<ulong, long> _termEnds;

    internal History(ulong clusterId, ulong headLeaderId, IReadOnlyDictionary<ulong, long> termEnds, IEnumerable<BackupObject> objects, IEnumerable<Manifest> manifests)
    {
        (ClusterId, HeadLeaderId, _termEnds) = (clusterId, headLeaderId, termEnds);
        Id = $"{clusterId:x16}";
        Objects = [.. objects.Where(Contains).OrderBy(static one => one.IndexBefore).ThenBy(static one => one.Index).ThenBy(static one => one.Time)];
        Manifests = [.. manifests.Where(manifest => Contains(manifest.Newest) && EndOf(manifest.Newest) == manifest.Newest.Index)];
        Windows = Window.Of(Objects, EndOf);
    }

    /// <summary>The cluster ID, followed by the ID of a leader if the cluster has several histories.</summary>
    public string Id { get; internal set; }

    public ulong ClusterId { get; }

    /// <summary>The leader of its newest term.</summary>
    public ulong HeadLeaderId { get; }

    /// <summary>In the order of their first log index.</summary>
    public IReadOnlyList<BackupObject> Objects { get; }

    /// <summary>Oldest first. The points between two windows cannot be restored.</summary>
    public IReadOnlyList<Window> Windows { get; }

    /// <summary>The log index that the backup is known to have reached.</summary>
    public long ExpectedIndex => Manifests.Select(static manifest => manifest.Newest.Index).Concat(Windows.Select(static window => window.Last.Index)).DefaultIfEmpty().Max();

    /// <summary>The log index of the oldest retained base. Retention may be deleting earlier objects.</summary>
    public long RetainedIndex => Manifests.Select(static manifest => manifest.Bases[0].Index).DefaultIfEmpty().Max();

    internal IReadOnlyList<Manifest> Manifests { get; }

    /// <summary>Lists histories with their restorable points, each on a new line, for an error that asks the user to select one.</summary>
    public static string Describe(IEnumerable<History> histories) => string.Concat(histories.Select(static history =>
        $"\n  {history.Id}  {(history.Windows is [var first, ..] ? $"{first.First} to {history.Windows[^1].Last}" : "no base snapshot")}"));

    /// <summary>Whether a user's text selects this history. <c>granary status</c> shows a cluster ID without its leading zeros.</summary>
    public bool HasIdThatStartsWith(string text) =>
        Id.StartsWith(text, StringComparison.OrdinalIgnoreCase) || Id.TrimStart('0').StartsWith(text, StringComparison.OrdinalIgnoreCase);

    /// <summary>The last log index of an object that belongs to this history.</summary>
    public long EndOf(BackupObject one) => Math.Min(one.Index, _termEnds[one.LeaderId]);

    /// <summary>The windows that remain without some objects.</summary>
    public IReadOnlyList<Window> WindowsWithout(IReadOnlyCollection<BackupObject> damaged) => damaged.Count == 0 ? Windows : Window.Of(Objects.Except(damaged), EndOf);

    internal bool HasTerm(ulong leaderId) => _termEnds.ContainsKey(leaderId);

    internal bool Contains(BackupObject one) => _termEnds.TryGetValue(one.LeaderId, out var end) && (one.IsBase ? one.Index : one.IndexBefore + 1) <= end;
}
