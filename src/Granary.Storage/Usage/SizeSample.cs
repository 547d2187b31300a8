using System.Runtime.InteropServices;
using Google.Protobuf;
using Granary.Storage.Binary;

namespace Granary.Storage.Usage;

/// <summary>A bounded random sample of versions, in which large ones are more likely. Not thread-safe.</summary>
/// <remarks>
/// This is threshold sampling. A version's priority is its weight divided by its hash, taken as a number between 0 and 1, and it is sampled if that exceeds the
/// threshold. So the hash alone decides, and a version that is not sampled costs no lookup. A full sample doubles the threshold. A sparse one halves it for
/// later versions, so each entry keeps the highest threshold that it has passed, which gives its probability.
/// </remarks>
/// <param name="capacity">The maximum number of entries.</param>
internal sealed class SizeSample(int capacity)
{
    // Added to each size, so that small keys are also counted well. It is the lowest threshold, at which every version is sampled.
    private const double BaseWeight = 256;

    private const int OffersPerHalving = 4096;

    private readonly Dictionary<ulong, Entry> _entries = [];
    private double _threshold = BaseWeight;
    private int _offers;

    // The newest revision of a version that was left out, and the revision up to which versions are dropped.
    private long _omitted = long.MinValue;
    private long _dropped = -1;

    /// <summary>Whether the sample contains every version.</summary>
    public bool IsExact => _omitted <= _dropped;

    /// <summary>The estimated bytes of all versions.</summary>
    public double Bytes => _entries.Values.Sum(static entry => entry.Count * entry.Bytes);

    public static SizeSample Read(ref ByteReader source, int capacity)
    {
        var sample = new SizeSample(capacity)
        {
            _threshold = source.Varint(),
            _omitted = source.Int64BigEndian(),
            _dropped = source.Int64BigEndian(),
        };
        for (var count = source.Varint(); count > 0; count--)
        {
            var hash = (ulong)source.Int64BigEndian();
            var key = ByteString.CopyFrom(source.LengthAndBytes());
            sample._entries[hash] = new Entry(key, (int)source.Varint(), source.Int64BigEndian(), source.Varint());
        }

        return sample;
    }

    // Each threshold is a whole number.
    public void Write(ByteWriter target)
    {
        target.Varint((long)_threshold);
        target.Int64BigEndian(_omitted);
        target.Int64BigEndian(_dropped);
        target.Varint(_entries.Count);
        foreach (var (hash, entry) in _entries)
        {
            target.Int64BigEndian((long)hash);
            target.LengthAndBytes(entry.Key.Span);
            target.Varint(entry.Bytes);
            target.Int64BigEndian(entry.Revision);
            target.Varint((long)entry.Threshold);
        }
    }

    /// <summary>Whether a version can be in the sample.</summary>
    public bool MayContain(ulong hash, int bytes) => Priority(hash, bytes) > _threshold;

    /// <param name="hash">Identifies the version.</param>
    /// <param name="key">Its key.</param>
    /// <param name="bytes">Its size.</param>
    /// <param name="revision">The revision at which <see cref="DropUpTo"/> removes it.</param>
    /// <remarks>It replaces a sampled version with the same hash and reuses its key. A new copy for every overwrite would survive garbage collections and lengthen them.</remarks>
    public void Offer(ulong hash, ReadOnlySpan<byte> key, int bytes, long revision)
    {
        if (revision <= _dropped)
        {
            return;
        }

        _offers++;
        if (!MayContain(hash, bytes))
        {
            _omitted = Math.Max(_omitted, revision);
            return;
        }

        ref var entry = ref CollectionsMarshal.GetValueRefOrAddDefault(_entries, hash, out var exists);
        if (!exists)
        {
            entry.Key = SampledVersion.Shorten(key);
        }

        (entry.Bytes, entry.Revision, entry.Threshold) = (bytes, revision, _threshold);
        while (_entries.Count >= capacity)
        {
            Thin();
        }
    }

    public void Remove(ulong hash) => _entries.Remove(hash);

    /// <summary>Removes the versions that were offered with at most this revision.</summary>
    public void DropUpTo(long revision)
    {
        if (revision <= _dropped)
        {
            return;
        }

        _dropped = revision;
        foreach (var (hash, entry) in _entries)
        {
            if (entry.Revision <= revision)
            {
                _entries.Remove(hash);
            }
        }
    }

    /// <summary>Lowers the threshold if the sample has become sparse.</summary>
    public void Refill()
    {
        if (_offers >= OffersPerHalving || _entries.Count == 0)
        {
            _offers = 0;
            _threshold = _entries.Count < capacity / 4 ? Math.Max(BaseWeight, _threshold / 2) : _threshold;
        }
    }

    /// <summary>The entries whose keys start with a prefix.</summary>
    public List<SampledVersion> Read(ReadOnlySpan<byte> prefix)
    {
        var versions = new List<SampledVersion>(prefix.IsEmpty ? _entries.Count : 0);
        foreach (var entry in _entries.Values)
        {
            if (entry.Key.Span.StartsWith(prefix))
            {
                versions.Add(new SampledVersion(entry.Key, entry.Count, entry.Count * entry.Bytes));
            }
        }

        return versions;
    }

    private static double Priority(ulong hash, int bytes) => (bytes + BaseWeight) * (1L << 53) / (long)((hash >> 11) | 1);

    private void Thin()
    {
        _threshold *= 2;
        foreach (var hash in _entries.Keys)
        {
            ref var entry = ref CollectionsMarshal.GetValueRefOrNullRef(_entries, hash);
            entry.Threshold = Math.Max(entry.Threshold, _threshold);
            if (!MayContain(hash, entry.Bytes))
            {
                _omitted = Math.Max(_omitted, entry.Revision);
                _entries.Remove(hash);
            }
        }
    }

    private record struct Entry(ByteString Key, int Bytes, long Revision, double Threshold)
    {
        // The inverse of the probability with which it was sampled.
        public readonly double Count => Math.Max(1, Threshold / (Bytes + BaseWeight));
    }
}
