using Granary.Mvcc.Keys;
using Granary.Storage.Binary;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Usage;

/// <summary>Chooses the large values that a scan for sizes reads, and gives each the weight of those that it skips.</summary>
/// <remarks>
/// The size for which a current version counts follows from its key and its true size alone. When the version is superseded, exactly that
/// amount is subtracted. So the error shrinks as the scanned versions are replaced, and an emptied store has none.
/// </remarks>
/// <param name="Weight">One of this many values is read.</param>
/// <param name="Revision">The revision of the scanned state. Later versions count with their true size.</param>
internal readonly record struct BlobSampling(int Weight, long Revision)
{
    /// <summary>Every value in a blob file is at least this long, without the fields that are stored with it.</summary>
    public const int MinValueBytes = BlobFiles.MinValueBytes - 128;

    // The standard error is then 0.4 % for values of 4 KB, and 6 % for values of 1 MB.
    private const long SampleBytes = 256 << 20;

    // A lookup costs several times as much as a step of a scan.
    private const int MinWeight = 4;
    private const int MaxWeight = 256;

    // No revision is negative, so this hash is independent of those of the size samples.
    private const long Salt = -1;

    public bool IsExact => Weight <= 1;

    public static int WeightFor(long blobBytes) =>
        blobBytes < MinWeight * SampleBytes ? 1 : (int)Math.Min(blobBytes / SampleBytes, MaxWeight);

    public IStoreCursor Scan(IStoreSnapshot snapshot, Family family) =>
        IsExact ? snapshot.ScanOnce(family) : snapshot.ScanWithoutBlobs(family);

    /// <summary>Reads a value that the cursor has left out into a buffer; empty if it is not in the sample.</summary>
    public ReadOnlySpan<byte> Read(IStoreSnapshot snapshot, Family family, ReadOnlySpan<byte> key, ByteWriter buffer)
    {
        buffer.Clear();
        if (Includes(key))
        {
            snapshot.Read(family, key, buffer, ByteWriter.Append);
        }

        return buffer.Written;
    }

    /// <summary>The size for which a current version of the scanned state counts.</summary>
    /// <param name="key">Its key.</param>
    /// <param name="bytes">The size of its key and value.</param>
    public int Counted(ReadOnlySpan<byte> key, int bytes)
    {
        var known = key.Length + MinValueBytes;
        if (IsExact || bytes <= known)
        {
            return bytes;
        }

        return Includes(key) ? known + Weighted(bytes - known) : known;
    }

    /// <summary>The change with the size for which its superseded version was counted.</summary>
    public VersionChange Counted(in VersionChange change) => IsExact || change.ModRevisionBefore > Revision
        ? change
        : change with { BytesBefore = Counted(change.Key.Span, change.BytesBefore) };

    /// <summary>The bytes that a sampled value represents.</summary>
    public int Weighted(int bytes) => (int)Math.Min((long)bytes * Weight, int.MaxValue / 2);

    private bool Includes(ReadOnlySpan<byte> key) => KeyComparer.LongHashOf(key, Salt) % (ulong)Weight == 0;
}
