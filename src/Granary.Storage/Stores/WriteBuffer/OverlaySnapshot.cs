using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Stores.WriteBuffer;

/// <summary>A store snapshot overlaid with a prefix of a table's entries. Takes ownership of one reference to each.</summary>
/// <param name="below">The state before the table's first entry.</param>
/// <param name="table">The changes written since that state.</param>
/// <param name="count">How many of its entries belong to this state.</param>
/// <param name="onSort">Called with <paramref name="count"/> when a scan has to sort.</param>
internal sealed class OverlaySnapshot(Shared<IStoreSnapshot> below, Shared<ChangeTable> table, int count, Action<int>? onSort = null)
    : IStoreSnapshot, IOrderedChanges
{
    // Indexed by family, and created lazily because most snapshots are never scanned.
    private int[]?[]? _sorted;
    private bool _disposed;

    public T? Read<TState, T>(Family family, ReadOnlySpan<byte> key, TState state, ValueReader<TState, T> reader)
        where T : class?
    {
        var changes = table.Value;
        var number = count == 0 ? ChangeTable.None : changes.Find(family, key, count);
        return number == ChangeTable.None ? below.Value.Read(family, key, state, reader)
            : changes.IsDeletion(number) ? null
            : reader(changes.ValueOf(number), state);
    }

    public void Preload(Family family, ReadOnlySpan<byte> key) => below.Value.Preload(family, key);

    public IStoreCursor Scan(Family family, ReadOnlySpan<byte> start, byte[]? end) => Over(below.Value.Scan(family, start, end), family, start, end);

    public IStoreCursor ScanOnce(Family family, ReadOnlySpan<byte> start = default, byte[]? end = null) =>
        Over(below.Value.ScanOnce(family, start, end), family, start, end);

    public IStoreCursor ScanWithoutBlobs(Family family) => Over(below.Value.ScanWithoutBlobs(family), family, [], null);

    public IReadOnlyList<StoreChunk> Chunks(Family family) => below.Value.Chunks(family);

    /// <summary>Adds the difference from the underlying snapshot to a batch: the last change of each key, in key order.</summary>
    public void AddTo(IChangeWriter batch)
    {
        var changes = table.Value;
        foreach (var family in Families.All)
        {
            foreach (var number in Sorted(family))
            {
                if (changes.IsDeletion(number))
                {
                    batch.Delete(family, changes.KeyOf(number));
                }
                else
                {
                    batch.Put(family, changes.KeyOf(number), changes.ValueOf(number));
                }
            }
        }
    }

    public void Dispose()
    {
        if (!Interlocked.Exchange(ref _disposed, true))
        {
            table.Release();
            below.Release();
        }
    }

    private IStoreCursor Over(IStoreCursor cursor, Family family, ReadOnlySpan<byte> start, byte[]? end) =>
        Sorted(family) is { Length: > 0 } sorted ? new OverlayCursor(cursor, table.Hold(), sorted, start, end) : cursor;

    // Two threads may sort concurrently. The race is harmless, because both get the same result.
    private int[] Sorted(Family family)
    {
        ref var sorted = ref (_sorted ??= new int[Families.All.Length][])[(int)family];
        if (Volatile.Read(ref sorted) is { } known)
        {
            return known;
        }

        onSort?.Invoke(count);
        var made = table.Value.Sorted(family, count);
        Volatile.Write(ref sorted, made);
        return made;
    }
}
