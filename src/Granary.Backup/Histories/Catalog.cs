using Granary.Backup.Format;
using Granary.Backup.Targets;
using Granary.Storage.Replicas.Records;

namespace Granary.Backup.Histories;

/// <summary>The objects of one cluster ID, arranged into histories.</summary>
/// <remarks>
/// Each object names its term's leader and the end of the preceding term, so the terms form a tree. A term that no later term continues to its end is the head of
/// a history. Because leader IDs are random, two clusters never write the same name, even if they have the same cluster ID.
/// </remarks>
public sealed class Catalog
{
    private readonly ulong _clusterId;
    private readonly IReadOnlyList<BackupObject> _objects;
    private readonly IReadOnlyList<Manifest> _manifests;
    private readonly Dictionary<ulong, (LogPosition Parent, long Index)> _terms;

    public Catalog(ulong clusterId, IReadOnlyList<BackupObject> objects, IReadOnlyList<Manifest> manifests)
    {
        (_clusterId, _objects, _manifests) = (clusterId, objects, manifests);

        // An object may skip a term that had no objects yet when it was named, so the latest parent counts.
        _terms = objects.Concat(manifests.Select(static manifest => manifest.Newest)).GroupBy(static one => one.LeaderId).ToDictionary(
            static term => term.Key, static term => (term.MaxBy(static one => one.Parent.Index)!.Parent, term.Max(static one => one.Index)));
        var continued = _terms.Values.Select(static term => term.Parent)
            .Where(parent => _terms.TryGetValue(parent.LeaderId, out var term) && parent.Index >= term.Index).Select(static parent => parent.LeaderId).ToHashSet();
        Histories = [.. _terms.Keys.Where(leader => !continued.Contains(leader)).Order().Select(leader => HistoryOf(new LogPosition(leader, long.MaxValue)))];
        foreach (var history in Histories.Count > 1 ? Histories : [])
        {
            // The oldest term that only this history has, so that its ID survives elections.
            var own = _terms.Where(term => history.HasTerm(term.Key) && Histories.Count(other => other.HasTerm(term.Key)) == 1).OrderBy(static term => term.Value.Index);
            history.Id += $"-{own.Select(static term => term.Key).FirstOrDefault(history.HeadLeaderId):x16}";
        }
    }

    public IReadOnlyList<History> Histories { get; }

    /// <summary>Lists the objects and the names of the manifests below a folder.</summary>
    public static (List<BackupObject> Objects, List<string> Manifests) List(IBackupTarget target, string folder, CancellationToken cancellationToken)
    {
        var (objects, manifests) = (new List<BackupObject>(), new List<string>());
        foreach (var (name, bytes) in target.List(folder, after: "", cancellationToken))
        {
            if (BackupObject.Parse(name, bytes) is { } one)
            {
                objects.Add(one);
            }
            else if (Manifest.ParseName(name) is not null)
            {
                manifests.Add(name);
            }
        }

        return (objects, manifests);
    }

    /// <summary>Returns null if the manifest is missing or damaged, and reports the damage.</summary>
    public static Manifest? ReadManifest(
        IBackupTarget target, string name, List<BackupProblem> problems, CancellationToken cancellationToken)
    {
        try
        {
            return Manifest.Read(target, name, cancellationToken);
        }
        catch (InvalidDataException exception)
        {
            problems.Add(new BackupProblem(name, $"is damaged: {exception.Message}. A restore does not need it"));
            return null;
        }
    }

    public static List<Catalog> ByCluster(List<BackupObject> objects, List<Manifest> manifests) =>
    [
        .. objects.Select(static one => one.ClusterId).Union(manifests.Select(static one => one.Newest.ClusterId)).Select(id =>
            new Catalog(id, objects.FindAll(one => one.ClusterId == id), manifests.FindAll(one => one.Newest.ClusterId == id))),
    ];

    /// <summary>Replaces the objects with those of a later listing, up to this catalog's newest index.</summary>
    public Catalog WithObjectsOf(List<BackupObject> listing)
    {
        var newest = _terms.Values.Max(static term => term.Index);
        return new Catalog(_clusterId, listing.FindAll(one => one.ClusterId == _clusterId && one.Index <= newest), _manifests);
    }

    /// <summary>The history of a log, given the last position of each of its known terms, newest first.</summary>
    public History HistoryOf(IReadOnlyList<LogPosition> terms) => HistoryOf(terms.FirstOrDefault(term => _terms.ContainsKey(term.LeaderId), terms[0]));

    private History HistoryOf(LogPosition head)
    {
        var ends = new Dictionary<ulong, long>();
        for (var position = head; position.LeaderId != 0 && ends.TryAdd(position.LeaderId, position.Index);)
        {
            position = _terms.GetValueOrDefault(position.LeaderId).Parent;
        }

        return new History(_clusterId, head.LeaderId, ends, _objects, _manifests);
    }
}
