using System.Collections.Concurrent;

namespace Granary.Storage.Stores.Lagging;

/// <summary>Hands out empty tables, and takes them back when nobody holds them. Their number is bounded, however many snapshots are held for however long.</summary>
/// <param name="tableBytes">Room for keys and values in each.</param>
internal sealed class ChangeTables(int tableBytes)
{
    /// <summary>Two are enough unless snapshots are held: one is written while the other is drained.</summary>
    public const int MaxInUse = 8;

    private const int MaxSpares = 2;

    private readonly ConcurrentQueue<ChangeTable> _spares = new();
    private readonly Shared<ChangeTable> _withoutRoom = new(new ChangeTable(0), static _ => { });
    private int _inUse;

    /// <summary>A hold of an empty table. While too many are in use, it is one without any room. For one thread at a time.</summary>
    public Shared<ChangeTable> Take()
    {
        if (Volatile.Read(ref _inUse) >= MaxInUse)
        {
            return _withoutRoom.Hold();
        }

        var table = _spares.TryDequeue(out var spare) ? spare : new ChangeTable(tableBytes);
        Interlocked.Increment(ref _inUse);
        return new(table, Recycle);
    }

    public bool IsWithoutRoom(Shared<ChangeTable> table) => ReferenceEquals(table, _withoutRoom);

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
