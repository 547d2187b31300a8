using System.Numerics;
using System.Runtime.InteropServices;
using Granary.Storage.Binary;

namespace Granary.Storage.Usage;

/// <summary>
/// The size of everything that a client can still read: current versions, superseded versions after the compacted revision, and leases.
/// It follows from the log alone, so neither a member's garbage nor the state of its files changes it.
/// </summary>
/// <remarks>
/// A compaction must release its history without reading it, so history is summed in buckets of revisions. A bucket is wider the further
/// it is from the compacted revision, which keeps their number logarithmic. A compaction releases the bucket that it ends in as a whole.
/// The size can therefore be too low by a thousandth of the retained revisions, and is never too high.
/// </remarks>
internal sealed class RetainedData
{
    /// <summary>The size of a lease, and what a version needs in addition to its key and value.</summary>
    public const int EntryBytes = 64;

    private const int BucketsPerDistance = 2048;

    // By the first revision of the bucket.
    private readonly Dictionary<long, long> _history = [];
    private long _compactedRevision = -1;
    private long _bytes;

    /// <summary>The size. Any thread may read it, but only one may change it at a time.</summary>
    public long Bytes
    {
        get => Volatile.Read(ref _bytes);
        private set => Volatile.Write(ref _bytes, value);
    }

    /// <summary>Whether all the data that existed before the first change has been added.</summary>
    public bool IsComplete
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    public static RetainedData Read(ref ByteReader source)
    {
        var retained = new RetainedData { _compactedRevision = source.Int64BigEndian(), Bytes = source.Int64BigEndian() };
        for (var count = source.Varint(); count > 0; count--)
        {
            retained._history[source.Int64BigEndian()] = source.Int64BigEndian();
        }

        retained.IsComplete = true;
        return retained;
    }

    public void Write(ByteWriter target)
    {
        target.Int64BigEndian(_compactedRevision);
        target.Int64BigEndian(Bytes);
        target.Varint(_history.Count);
        foreach (var (bucket, bytes) in _history)
        {
            target.Int64BigEndian(bucket);
            target.Int64BigEndian(bytes);
        }
    }

    public void Add(in VersionChange change)
    {
        if (change.BytesBefore > 0)
        {
            Bytes -= change.BytesBefore + EntryBytes;
            AddSuperseded(change.BytesBefore, change.Revision);
        }

        if (change.BytesAfter > 0)
        {
            AddCurrent(change.BytesAfter);
        }
    }

    /// <param name="bytes">The size of the version's key and value.</param>
    public void AddCurrent(long bytes) => Bytes += bytes + EntryBytes;

    /// <param name="bytes">The size of the version's key and value.</param>
    /// <param name="supersededAt">The revision that replaced or deleted it.</param>
    public void AddSuperseded(long bytes, long supersededAt)
    {
        var distance = supersededAt - _compactedRevision;
        if (distance <= 0)
        {
            return;
        }

        var width = (long)BitOperations.RoundUpToPowerOf2((ulong)(distance / BucketsPerDistance) + 1);
        var bucket = supersededAt - (supersededAt % width);
        CollectionsMarshal.GetValueRefOrAddDefault(_history, bucket, out _) += bytes + EntryBytes;
        Bytes += bytes + EntryBytes;
    }

    /// <param name="count">The number of granted leases, less that of revoked ones.</param>
    public void AddLeases(long count) => Bytes += count * EntryBytes;

    /// <summary>Releases the versions that were superseded at or before a revision.</summary>
    public void Compact(long revision)
    {
        if (revision <= _compactedRevision)
        {
            return;
        }

        _compactedRevision = revision;
        foreach (var (bucket, bytes) in _history)
        {
            if (bucket <= revision)
            {
                _history.Remove(bucket);
                Bytes -= bytes;
            }
        }
    }
}
