using System.Collections.Concurrent;

namespace Granary.Storage.Stores.WriteBuffer;

/// <summary>
/// A pool of tables. A table is recycled after its last reference is released. The number of tables is bounded, regardless of how many snapshots are held and
/// for how long.
/// </summary>
/// <param name="maxTableBytes">The capacity for keys and values to which the tables grow.</param>
/// <param name="time">Measures how long a table takes to fill.</param>
internal sealed class ChangeTables(int maxTableBytes, TimeProvider time)
{
    /// <summary>Two are enough unless snapshots are held: one is written while the other is drained.</summary>
    public const int MaxInUse = 8;

    private const int MaxSpares = 2;

    // Tables start small and grow with the write rate, so that a store with few writes needs little memory.
    private const int FirstTableBytes = 256 << 10;
    private const long GrowthFactor = 4;

    // A few drains a second cost next to nothing. The times differ by more than the factor, so a steady rate keeps one size.
    private static readonly TimeSpan MinFillTime = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan MaxFillTime = TimeSpan.FromSeconds(2);

    private readonly ConcurrentQueue<ChangeTable> _spares = new();
    private readonly Shared<ChangeTable> _withoutSpace = new(new ChangeTable(0), static _ => { });
    private long _lastFull = time.GetTimestamp();
    private int _inUse;
    private volatile int _tableBytes = Math.Min(FirstTableBytes, maxTableBytes);

    /// <summary>Returns a reference to an empty table, which has zero capacity while too many are in use. Not thread-safe.</summary>
    public Shared<ChangeTable> Take()
    {
        if (Volatile.Read(ref _inUse) >= MaxInUse)
        {
            return _withoutSpace.Hold();
        }

        var table = _spares.TryDequeue(out var spare) && HasCurrentSize(spare) ? spare : new ChangeTable(_tableBytes);
        Interlocked.Increment(ref _inUse);
        return new(table, Recycle);
    }

    /// <summary>Whether a table is as large as a new one would be.</summary>
    public bool HasCurrentSize(ChangeTable table) => table.CapacityBytes == _tableBytes;

    /// <summary>Fits later tables to the write rate. Call it whenever a table is full. Not thread-safe.</summary>
    public void OnFull(bool isBulkLoad)
    {
        var fillTime = time.GetElapsedTime(_lastFull);
        _lastFull = time.GetTimestamp();

        // Each table of a bulk load becomes files of its own, and fewer are better at any rate.
        if (isBulkLoad || fillTime < MinFillTime)
        {
            _tableBytes = (int)Math.Min(GrowthFactor * _tableBytes, maxTableBytes);
        }
        else if (fillTime > MaxFillTime && _tableBytes > FirstTableBytes)
        {
            _tableBytes = (int)Math.Max(_tableBytes / GrowthFactor, FirstTableBytes);
        }
    }

    /// <summary>Makes later tables as small as the first, and drops the spare ones. Not thread-safe.</summary>
    public void Shrink()
    {
        _tableBytes = Math.Min(FirstTableBytes, maxTableBytes);
        _spares.Clear();
    }

    private void Recycle(ChangeTable table)
    {
        if (_spares.Count < MaxSpares && HasCurrentSize(table))
        {
            table.Clear();
            _spares.Enqueue(table);
        }

        Interlocked.Decrement(ref _inUse);
    }
}
