using Granary.Backup.Format;
using Granary.Backup.Histories;
using Granary.Backup.Targets;
using Granary.Replication;
using Granary.Storage.Replicas.Records;

namespace Granary.Backup.Uploading;

/// <summary>What one leader has uploaded. It is shared by the leader's <see cref="ChangeUploader"/> and <see cref="BaseUploader"/>, and writes its manifest.</summary>
/// <remarks>
/// The change files form a chain from <c>_chainStart</c> to <see cref="UploadedIndex"/>. That chain is <i>anchored</i> once it is known to be reachable from a
/// base. Only the files of an anchored chain are reported as restorable.
/// </remarks>
internal sealed class UploadProgress(ulong clusterId, ulong leaderId, IBackupTarget target, RecordBuffer records, BackupMonitor monitor)
{
    private readonly Lock _gate = new();
    private readonly Lock _publishing = new();

    // The terms that are known to have objects, each with its parent.
    private readonly Dictionary<ulong, LogPosition> _parents = [];
    private long _chainStart;
    private long _uploadedIndex;
    private bool _isAnchored;
    private IReadOnlyList<BackupObject> _bases = [];
    private BackupObject? _newestChanges;
    private long _bytesSinceBase;
    private Manifest? _restorable;
    private Manifest? _published;

    public ulong ClusterId => clusterId;

    public ulong LeaderId => leaderId;

    /// <summary>Wakes the uploader of changes before its interval has passed.</summary>
    public Signal ChangesDue { get; } = new();

    /// <summary>Wakes the uploader of bases.</summary>
    public Signal BaseDue { get; } = new();

    /// <summary>Whether the last upload of changes failed.</summary>
    public bool AreChangesFailing
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    public long UploadedIndex => Locked(() => _uploadedIndex);

    public bool IsAnchored => Locked(() => _isAnchored);

    /// <summary>Whether restoring the changes since the newest base would take much longer than restoring a new base.</summary>
    public bool HasOutgrownBase => Locked(() => _bases is [.., var newest] && _bytesSinceBase > Math.Max(1L << 30, 2 * newest.Bytes));

    /// <summary>Starts a chain after an index, either where the backup ends or after a gap.</summary>
    public void StartChain(long index)
    {
        lock (_gate)
        {
            (_chainStart, _uploadedIndex, _isAnchored, _newestChanges) = (index, index, false, null);
        }

        BaseDue.Notify();
    }

    /// <summary>Records that a term has an object in the backup.</summary>
    public void AddTerm(BackupObject one)
    {
        lock (_gate)
        {
            if (!_parents.TryGetValue(one.LeaderId, out var known) || one.Parent.Index > known.Index)
            {
                _parents[one.LeaderId] = one.Parent;
            }
        }
    }

    /// <summary>The <see cref="BackupObject.Parent"/> for a new object of a term.</summary>
    public LogPosition ParentOf(ulong termLeaderId)
    {
        var earlier = records.Terms.SkipWhile(term => term.LeaderId != termLeaderId).Skip(1);
        return Locked(() => earlier.FirstOrDefault(term => _parents.ContainsKey(term.LeaderId), _parents.GetValueOrDefault(termLeaderId)));
    }

    public void AddChanges(BackupObject file)
    {
        AddTerm(file);
        lock (_gate)
        {
            (_uploadedIndex, _newestChanges) = (file.Index, file);
            _bytesSinceBase += file.Bytes;
            Confirm();
        }

        records.Release(file.Index);
    }

    /// <summary>Sets the retained bases.</summary>
    /// <param name="bases">The bases, oldest first.</param>
    /// <param name="reach">The newest point that is reachable from them, or null. It anchors the chain unless the chain starts later or has a hole after it.</param>
    /// <param name="reachesChain">Whether all files that had been uploaded when the point was determined are reachable.</param>
    /// <param name="bytesSinceBase">The size of the change files after the newest base.</param>
    public void SetBases(IReadOnlyList<BackupObject> bases, RestorePoint? reach, bool reachesChain, long bytesSinceBase)
    {
        lock (_gate)
        {
            (_bases, _isAnchored, _bytesSinceBase) = (bases, reachesChain && reach?.Index >= _chainStart, bytesSinceBase);
            if (_isAnchored)
            {
                Confirm();
                return;
            }

            monitor.Retract(reach);
            if (bases is [.., var newest])
            {
                // The manifest must not keep naming bases that expire. It keeps its newest object, so that a loss stays detectable.
                _restorable = new Manifest(bases, _restorable?.Newest is { } known && known.Index > newest.Index ? known : newest);
            }
        }
    }

    /// <summary>Writes the manifest, if it has changed.</summary>
    public void Publish(CancellationToken cancellationToken)
    {
        lock (_publishing)
        {
            if (Locked(() => _restorable) is { } manifest && !ReferenceEquals(manifest, _published))
            {
                manifest.Write(target, leaderId, cancellationToken);
                _published = manifest;
            }
        }
    }

    private void Confirm()
    {
        if (_isAnchored && _bases is [.., var newest])
        {
            _restorable = new Manifest(_bases, _newestChanges is { } file && file.Index >= newest.Index ? file : newest);
            monitor.Confirm(_restorable.Newest);
        }
    }

    private T Locked<T>(Func<T> read)
    {
        lock (_gate)
        {
            return read();
        }
    }
}
