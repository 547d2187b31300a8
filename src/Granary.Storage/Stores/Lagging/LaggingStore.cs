using System.Collections.Concurrent;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Stores.Lagging;

/// <summary>
/// Keeps the newest writes in a table in front of RocksDB, so that no write waits for RocksDB. A full table is frozen, and a thread of this store drains it
/// into RocksDB as one batch, in key order. A snapshot has all that was written before it, wherever that is. A crash loses the tables, as it loses what
/// RocksDB has not flushed: whole batches, the newest ones.
/// </summary>
public sealed class LaggingStore : IStore
{
    // A scan sorts what it sees of a table. When that is more than this, the table is drained early for the sake of the next scans.
    private const int MaxSortedEntries = 256;

    // One table is written while another is drained.
    private const int MaxSpareTables = 2;

    private readonly RocksStore _store;
    private readonly int _tableBytes;
    private readonly ConcurrentQueue<ChangeTable> _spares = new();
    private readonly AutoResetEvent _hasWork = new(initialState: false);
    private readonly Action<int> _onSort;
    private readonly Thread _thread;

    // Taken in this order. Held while the table is added to or frozen; while RocksDB is written; while the four fields below change or are read together.
    private readonly Lock _writing = new();
    private readonly Lock _draining = new();
    private readonly Lock _gate = new();

    // The state before the table's first entry: RocksDB's own, or the frozen table on top of that.
    private Shared<IStoreSnapshot> _below;
    private volatile OverlaySnapshot? _frozen;
    private Shared<ChangeTable> _table;

    // Entries of the table that belong to whole batches.
    private int _count;

    // For figures only: it is not held.
    private volatile ChangeTable? _frozenTable;

    private volatile bool _isWantedEarly;
    private volatile bool _hasFailed;
    private bool _isDisposed;

    /// <param name="store">Nobody else writes it from now on. It is disposed of with this.</param>
    /// <param name="tableBytes">Bytes of keys and values in one table. A larger batch goes straight to RocksDB, as does one that deletes a range.</param>
    public LaggingStore(RocksStore store, int tableBytes)
    {
        _store = store;
        _tableBytes = tableBytes;
        _onSort = OnSort;
        _below = Share(store.Snapshot());
        _table = NewTable();
        _thread = new Thread(Run) { IsBackground = true, Name = "granary store" };
        _thread.Start();
    }

    public long SizeBytes => _store.SizeBytes + WaitingBytes;

    public long UnflushedBytes => _store.UnflushedBytes + WaitingBytes;

    public StoreFigures Figures
    {
        get
        {
            var (figures, waiting) = (_store.Figures, WaitingBytes);
            return figures with
            {
                SizeBytes = figures.SizeBytes + waiting,
                InUseBytes = figures.InUseBytes + waiting,
                MemtableBytes = figures.MemtableBytes + waiting,
                KeysCount = Math.Max(0, figures.KeysCount + _table.Value.AddedKeys + (_frozenTable?.AddedKeys ?? 0)),
            };
        }
    }

    private long WaitingBytes => _table.Value.Bytes + (_frozenTable?.Bytes ?? 0);

    public IStoreBatch CreateBatch() => _store.CreateBatch();

    public void Write(IStoreBatch batch)
    {
        var changes = (RocksBatch)batch;
        using var writing = _writing.EnterScope();
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        if (!_table.Value.CanTake(changes))
        {
            Freeze();
            Drain();
            using var draining = _draining.EnterScope();
            WriteThrough(changes);
            changes.Clear();
            return;
        }

        if (_hasFailed)
        {
            // The thread has nobody to tell. Here it succeeds after all, or the caller learns why not.
            Drain();
        }

        if (!_table.Value.HasRoomFor(changes))
        {
            Freeze();
            _hasWork.Set();
        }

        _table.Value.Add(changes);
        lock (_gate)
        {
            _count = _table.Value.Count;
        }

        changes.Clear();
    }

    public IStoreSnapshot Snapshot()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            return new OverlaySnapshot(_below.Hold(), _table.Hold(), _count, _onSort);
        }
    }

    public void CatchUp()
    {
        // Writers go on during both drains.
        Drain();
        lock (_writing)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            Freeze();
        }

        Drain();
    }

    public void Flush()
    {
        CatchUp();
        _store.Flush();
    }

    public void Reclaim(Family family)
    {
        CatchUp();
        _store.Reclaim(family);
    }

    public void Dispose()
    {
        lock (_writing)
        {
            if (_isDisposed)
            {
                return;
            }

            try
            {
                // RocksDB keeps what it has when it is closed.
                CatchUp();
            }
            catch (Exception exception) when (exception is IOException or RocksException)
            {
                // As after a crash: the log has it.
            }

            using var draining = _draining.EnterScope();
            using var gate = _gate.EnterScope();
            (_isDisposed, _frozen) = (true, null);
        }

        _hasWork.Set();
        _thread.Join();
        _below.Release();
        _store.Dispose();
    }

    private static Shared<IStoreSnapshot> Share(IStoreSnapshot snapshot) => new(snapshot, static snapshot => snapshot.Dispose());

    private void Run()
    {
        while (_hasWork.WaitOne() && !Volatile.Read(ref _isDisposed))
        {
            try
            {
                if (_isWantedEarly)
                {
                    _isWantedEarly = false;
                    CatchUp();
                }
                else
                {
                    Drain();
                }
            }
            catch (Exception)
            {
                // The table stays frozen, and the next write tries again.
                _hasFailed = true;
            }
        }
    }

    private void OnSort(int entries)
    {
        if (entries > MaxSortedEntries)
        {
            _isWantedEarly = true;
            _hasWork.Set();
        }
    }

    /// <summary>Begins a new table, unless this one is empty. One table is frozen at most: a writer who is faster than the thread drains the one before.</summary>
    private void Freeze()
    {
        if (_count == 0)
        {
            return;
        }

        Drain();
        var next = NewTable();
        lock (_gate)
        {
            _frozenTable = _table.Value;
            var frozen = new OverlaySnapshot(_below, _table, _count);
            (_below, _table, _count, _frozen) = (Share(frozen), next, 0, frozen);
        }
    }

    /// <summary>Returns when RocksDB has the table that is frozen, if one is.</summary>
    private void Drain()
    {
        using var draining = _draining.EnterScope();
        if (_frozen is { } frozen)
        {
            WriteThrough(frozen);
        }

        _hasFailed = false;
    }

    /// <summary>Writes to RocksDB, which then has all but the table.</summary>
    private void WriteThrough(IOrderedChanges changes)
    {
        _store.WriteInOrder(changes);
        var next = Share(_store.Snapshot());
        Shared<IStoreSnapshot> before;
        lock (_gate)
        {
            (before, _below, _frozen, _frozenTable) = (_below, next, null, null);
        }

        before.Release();
    }

    private Shared<ChangeTable> NewTable() => new(_spares.TryDequeue(out var spare) ? spare : new ChangeTable(_tableBytes), Recycle);

    private void Recycle(ChangeTable table)
    {
        if (_spares.Count < MaxSpareTables)
        {
            table.Clear();
            _spares.Enqueue(table);
        }
    }
}
