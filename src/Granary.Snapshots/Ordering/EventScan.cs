using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Snapshots.Ordering;

/// <summary>
/// Collects what a scan of the current versions misses: the deletes, and the versions that were superseded after the compacted revision. For the compacted
/// revision itself, only the last change of each key counts.
/// </summary>
internal sealed class EventScan(TemporarySpace space, int spoolBytes) : IDisposable
{
    private const int ReadBufferBytes = 64 << 10;

    // Revision, i64, sub-revision, i32, bytes of the key, i32, key.
    private readonly Spool _tombstones = new(space, spoolBytes);
    private readonly KeyValueSorter _superseded = new(space, spoolBytes);

    public IReadOnlyList<SortedRun> Runs => _superseded.Runs;

    // A long loop in a method that is rarely called: optimize it immediately, without tiered compilation.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Run(IStoreSnapshot snapshot, long compactedRevision, int runBytes, CancellationToken cancellationToken)
    {
        if (compactedRevision > 0)
        {
            ScanCompacted(snapshot, compactedRevision);
        }

        _superseded.Begin(runBytes);
        using var events = snapshot.ScanOnce(Family.Events, StoredEvent.Key(Math.Max(0, compactedRevision + 1), 0));
        long elsewhere = 0;
        for (var count = 1; events.MoveOn(cancellationToken); count++)
        {
            if ((count & 0xfff) == 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }

            var key = StoredEvent.Read(events.Value, out var isDelete, out var previousModRevision, out var previous);
            if (isDelete)
            {
                AddTombstone(events.Key, key);
            }

            if (!previous.IsEmpty)
            {
                _superseded.Add(key, previous);
            }
            else if (previousModRevision != 0)
            {
                elsewhere++;
            }
        }

        if (AddFromHistory(snapshot, compactedRevision, cancellationToken) != elsewhere)
        {
            throw new InvalidDataException("the store's events and history disagree about which versions were superseded; run `granary check` for details");
        }

        _superseded.Complete();
    }

    public SpoolReader ReadTombstones() => new(_tombstones, 0, _tombstones.Length, ReadBufferBytes);

    public void Dispose()
    {
        _tombstones.Dispose();
        _superseded.Dispose();
    }

    /// <summary>
    /// A txn may both put and delete a key, each at most once, and the later change wins. Puts are few, so their keys are read first and then used to determine
    /// which deletes count.
    /// </summary>
    private void ScanCompacted(IStoreSnapshot snapshot, long revision)
    {
        var puts = new Dictionary<ByteString, int>(KeyComparer.Instance);
        using (var events = snapshot.Scan(Family.Events, StoredEvent.Key(revision, 0), StoredEvent.Key(revision + 1, 0)))
        {
            while (events.MoveNext())
            {
                var key = StoredEvent.Read(events.Value, out var isDelete, out _, out _);
                if (!isDelete)
                {
                    puts[ByteString.CopyFrom(key)] = SubOf(events.Key);
                }
            }
        }

        using (var events = snapshot.Scan(Family.Events, StoredEvent.Key(revision, 0), StoredEvent.Key(revision + 1, 0)))
        {
            while (events.MoveNext())
            {
                var key = StoredEvent.Read(events.Value, out var isDelete, out _, out _);
                if (isDelete && !(puts.Count > 0 && puts.TryGetValue(ByteString.CopyFrom(key), out var putSub) && putSub > SubOf(events.Key)))
                {
                    AddTombstone(events.Key, key);
                }
            }
        }
    }

    /// <summary>Adds the superseded versions that are stored in history instead of in the events, and returns their number.</summary>
    private long AddFromHistory(IStoreSnapshot snapshot, long compactedRevision, CancellationToken cancellationToken)
    {
        long added = 0;
        using var history = snapshot.ScanOnce(Family.History);
        for (var count = 1; history.MoveOn(cancellationToken); count++)
        {
            if ((count & 0xfff) == 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }

            var entry = HistoryEntry.Read(history.Value);
            if (!entry.KeyValue.IsEmpty && entry.End > compactedRevision)
            {
                _superseded.Add(HistoryKey.Key(history.Key), entry.KeyValue);
                added++;
            }
        }

        return added;
    }

    private static int SubOf(ReadOnlySpan<byte> eventKey) => BinaryPrimitives.ReadInt32BigEndian(eventKey[sizeof(long)..]);

    private void AddTombstone(ReadOnlySpan<byte> eventKey, ReadOnlySpan<byte> key)
    {
        Span<byte> head = stackalloc byte[sizeof(long) + sizeof(int) + sizeof(int)];
        BinaryPrimitives.WriteInt64LittleEndian(head, BinaryPrimitives.ReadInt64BigEndian(eventKey));
        BinaryPrimitives.WriteInt32LittleEndian(head[sizeof(long)..], SubOf(eventKey));
        BinaryPrimitives.WriteInt32LittleEndian(head[(sizeof(long) + sizeof(int))..], key.Length);
        _tombstones.Write(head);
        _tombstones.Write(key);
    }
}
