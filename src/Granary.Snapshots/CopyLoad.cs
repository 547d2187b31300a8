using Google.Protobuf;
using Granary.Protos;
using Granary.Snapshots.Ordering;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Snapshots;

/// <summary>
/// Fills an empty store with data from a running server: its key-values at one revision, in key order, and every later change, in revision order. Both may
/// arrive concurrently. One thread writes the key-values to the store, and the changes are spooled to temporary files until all key-values are stored.
/// </summary>
public sealed class CopyLoad : IDisposable
{
    private readonly StoreFiller _filler;
    private readonly TemporarySpace _space;
    private readonly List<ChangeSpool> _changes = [];

    // The first key of each key interval and the revision at which that interval was read, in key order.
    private readonly List<(byte[] First, long Revision)> _bases = [];

    /// <param name="store">An empty store.</param>
    /// <param name="space">The location for temporary files, which become as large as all changes.</param>
    public CopyLoad(IStore store, TemporarySpace space)
    {
        _filler = new StoreFiller(store, leasesComeLast: true);
        _space = space;
    }

    /// <summary>Starts a key interval whose key-values are read at a revision. Changes to its keys apply from that revision on.</summary>
    /// <param name="first">The first key, greater than every key added so far; empty for the first interval.</param>
    /// <param name="revision">Not less than the previous one; -1 if there are no key-values because every change will be added.</param>
    public void BeginKeyValues(ByteString first, long revision) => _bases.Add((first.ToByteArray(), revision));

    public void AddKeyValue(KeyValue keyValue)
    {
        _filler.AddKeyValue(KeyValueWire.Of(keyValue));
        if (_filler.IsFull)
        {
            _filler.Write();
        }
    }

    /// <summary>Creates a spool for changes that come after those of all earlier spools.</summary>
    public ChangeSpool BeginChanges()
    {
        var changes = new ChangeSpool(_space);
        _changes.Add(changes);
        return changes;
    }

    /// <summary>Loads the changes and makes it all durable.</summary>
    /// <param name="revision">The last revision to load. All changes up to it must have been added.</param>
    /// <param name="leases">Time to live in seconds by id, of all leases there are at that revision.</param>
    /// <param name="alarms">The active alarms.</param>
    /// <param name="authRevision">The auth revision, although the copy has no users or roles.</param>
    /// <param name="begin">Starts a progress report for the given number of bytes.</param>
    /// <param name="cancellationToken">A token that cancels the operation; the store stays unfinished.</param>
    public RestoredCounts Complete(
        long revision,
        IReadOnlyDictionary<long, long> leases,
        IReadOnlyList<AlarmMember> alarms,
        ulong authRevision,
        Func<long, Action<long>> begin,
        CancellationToken cancellationToken)
    {
        _filler.Write();
        LoadChanges(revision, begin(_changes.Sum(static changes => changes.Length)), cancellationToken);
        foreach (var (id, ttl) in leases)
        {
            _filler.AddLease(id, ttl);
        }

        // If keys were read at several revisions, the last one is the earliest at which all keys are readable.
        var compacted = _bases[^1].Revision;
        _filler.Complete(isAuthEnabled: false, authRevision, ReplicaState.Initial with { Revision = revision, CompactedRevision = compacted, Alarms = [.. alarms] });
        return new RestoredCounts(revision, compacted, _filler.Records, leases.Count, 0, 0, IsAuthEnabled: false, alarms.Count, _filler.Gaps);
    }

    public void Dispose()
    {
        _filler.Dispose();
        _changes.ForEach(static changes => changes.Dispose());
    }

    private void LoadChanges(long lastRevision, Action<long> progress, CancellationToken cancellationToken)
    {
        foreach (var changes in _changes)
        {
            changes.Read(lastRevision, (RevisionKey revision, in KeyValueWire keyValue) =>
            {
                var compacted = BaseOf(keyValue.Key);
                if (revision.Main >= compacted)
                {
                    _filler.AddChange(revision, keyValue, compacted);
                }

                if (_filler.IsFull)
                {
                    progress(_filler.WaitingBytes);
                    cancellationToken.ThrowIfCancellationRequested();
                    _filler.Write();
                }
            });
        }

        progress(_filler.WaitingBytes);
        _filler.Write();
    }

    private long BaseOf(ReadOnlySpan<byte> key)
    {
        var at = _bases.Count - 1;
        while (at > 0 && key.SequenceCompareTo(_bases[at].First) < 0)
        {
            at--;
        }

        return _bases[at].Revision;
    }
}
