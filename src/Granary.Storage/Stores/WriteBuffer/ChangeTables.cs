using System.Collections.Concurrent;

namespace Granary.Storage.Stores.WriteBuffer;

/// <summary>
/// A pool of tables. A table is recycled after its last reference is released. The number of tables is bounded, regardless of how many snapshots are held and
/// for how long.
/// </summary>
/// <param name="tableBytes">The capacity of each table for keys and values.</param>
internal sealed class ChangeTables(int tableBytes)
{
    /// <summary>Two are enough unless snapshots are held: one is written while the other is drained.</summary>
    public const int MaxInUse = 8;

    private const int MaxSpares = 2;

    private readonly ConcurrentQueue<ChangeTable> _spares = new();
    private readonly Shared<ChangeTable> _withoutSpace = new(new ChangeTable(0), static _ => { });
    private int _inUse;

    /// <summary>Returns a reference to an empty table, which has zero capacity while too many are in use. Not thread-safe.</summary>
    public Shared<ChangeTable> Take()
    {
        if (Volatile.Read(ref _inUse) >= MaxInUse)
        {
            return _withoutSpace.Hold();
        }

        var table = _spares.TryDequeue(out var spare) ? spare : new ChangeTable(tableBytes);
        Interlocked.Increment(ref _inUse);
        return new(table, Recycle);
    }

    public bool IsWithoutSpace(Shared<ChangeTable> table) => ReferenceEquals(table, _withoutSpace);

    private void Recycle(ChangeTable table)
    {
        if (_spares.Count < MaxSpares)
        {
            table.Clear();
            _spares.Enqueue(table);
        }

        Interlocked.Decrement(ref _inUse);
    }
}
