using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Stores.Lagging;

/// <summary>
/// Keeps the newest writes in a table in front of RocksDB, so that few writes wait for RocksDB. A full table is frozen, and a thread of this store drains it
/// into RocksDB as one batch, in key order. A snapshot has all that was written before it, wherever that is. A crash loses the tables, as it loses what
/// RocksDB has not flushed: whole batches, the newest ones.
/// </summary>
public sealed class LaggingStore : IStore
{
    // A scan sorts what it sees of a table. When that is more than this, the table is drained early for the sake of the next scans.
    private const int MaxSortedEntries = 256;

    private readonly RocksStore _store;
    private readonly ChangeTables _tables;
    private readonly AutoResetEvent _hasWork = new(initialState: false);
    private readonly Action<int> _onSort;
    private readonly Thread _thread;

    // The three locks are taken in this order. This one is held while the table is added to or frozen.
    private readonly Lock _writing = new();

    // Held while RocksDB is written.
    private readonly Lock _draining = new();

    // Held while the next four fields change, or are read together.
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
    private bool _hasDrained;
    private bool _isDisposed;

    /// <param name="store">Nobody else writes it from now on. It is disposed of with this.</param>
    /// <param name="tableBytes">
    /// Bytes of keys and values in one table. A larger batch goes straight to RocksDB. So does one that deletes a range, and every batch while snapshots hold
    /// all tables.
    /// </param>
    public LaggingStore(RocksStore store, int tableBytes)
    {
        _store = store;
        _tables = new ChangeTables(tableBytes);
        _onSort = OnSort;
        _below = Share(store.Snapshot());
        _table = _tables.Take();
        _thread = new Thread(Run) { IsBackground = true, Name = "granary store" };
        _thread.Start();
    }

    /// <summary>
    /// Called by this store's thread after a drain. A snapshot from before it should be exchanged for a new one: it holds a table, and what it reads from
    /// RocksDB is not cached.
    /// </summary>
    public Action? OnDrained { get; set; }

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
        if (changes.HasRanges)
        {
            // Most of what has to be in RocksDB before it gets there while other writers go on.
            CatchUp();
        }

        using var writing = _writing.EnterScope();
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        if (_tables.IsWithoutRoom(_table))
        {
            TryAnotherTable();
        }

        if (_hasFailed)
        {
            // The thread has nobody to tell. Here it succeeds after all, or the caller learns why not.
            Drain();
        }

        if (!_table.Value.Takes(changes))
        {
            Freeze();
            _hasWork.Set();
        }

        if (_table.Value.Takes(changes))
        {
            _table.Value.Add(changes);
            using var gate = _gate.EnterScope();
            _count = _table.Value.Count;
        }
        else
        {
            Drain();
            using var draining = _draining.EnterScope();
            WriteThrough(changes);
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

    public void Reclaim(Family family) => _store.Reclaim(family);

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

                if (Interlocked.Exchange(ref _hasDrained, false))
                {
                    OnDrained?.Invoke();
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

    // The table is empty, so what is below it stays.
    private void TryAnotherTable()
    {
        var (before, next) = (_table, _tables.Take());
        lock (_gate)
        {
            _table = next;
        }

        before.Release();
    }

    /// <summary>Begins a new table, unless this one is empty. One table is frozen at most: a writer who is faster than the thread drains the one before.</summary>
    private void Freeze()
    {
        if (_count == 0)
        {
            return;
        }

        Drain();
        var next = _tables.Take();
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

            // Not told from here: the caller may hold a lock that the one who is told needs.
            Volatile.Write(ref _hasDrained, true);
            _hasWork.Set();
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
}
