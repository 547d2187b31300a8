using Granary.Storage.Stores.Caches;
using Granary.Storage.Stores.Rocks;

namespace Granary.Storage.Stores.WriteBuffer;

/// <summary>A write buffer in front of RocksDB, so that a commit rarely waits for RocksDB.</summary>
/// <remarks>
/// <para>
/// Writes are appended to the current table in memory. A full table is frozen, and a background thread drains it into RocksDB as one sorted
/// batch that contains only the last change of each key. These invariants make the buffer invisible to its callers:
/// </para>
/// <list type="bullet">
/// <item>
/// A snapshot sees exactly the batches written before it. It layers the entries that the current table had at that moment over the frozen
/// table and a RocksDB snapshot, and reads from the newest layer down.
/// </item>
/// <item>
/// A table holds only whole batches, and tables are drained in order. A batch that bypasses the tables is written after they have been
/// drained. So RocksDB always holds a prefix of the batches, which is the state at one applied index.
/// </item>
/// <item>
/// The buffer is not durable; the commit log is. A crash loses only the newest batches, and replaying the log restores them. <c>Flush</c>
/// drains the tables first, so the log is never truncated past a buffered write.
/// </item>
/// <item>
/// At most one table is frozen. A writer that fills the next table first waits for the drain, or performs it. This bounds memory and
/// applies backpressure when RocksDB is slow.
/// </item>
/// <item>A failed drain leaves its table frozen and readable. The next write retries the drain, and throws if it fails again.</item>
/// </list>
/// </remarks>
public sealed class WriteBufferStore : IStore
{
    // A scan sorts the table entries that it can see. Above this number, the table is drained early to speed up later scans.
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

    // The state before the table's first entry: a RocksDB snapshot, with the frozen table on top if there is one.
    private Shared<IStoreSnapshot> _below;
    private volatile OverlaySnapshot? _frozen;
    private Shared<ChangeTable> _table;

    // Entries of the table that belong to whole batches.
    private int _count;

    // For statistics only: this reference is not counted.
    private volatile ChangeTable? _frozenTable;

    private volatile bool _isWantedEarly;
    private volatile bool _hasFailed;
    private bool _hasDrained;
    private bool _isDisposed;

    /// <param name="store">The underlying store. This instance becomes its only writer and disposes of it.</param>
    /// <param name="tableBytes">
    /// The capacity to which the tables grow, in bytes of keys and values. A batch that is larger than a table is written directly to
    /// RocksDB. So is a batch with a range deletion, and every batch while snapshots hold all tables.
    /// </param>
    /// <param name="time">Measures the write rate.</param>
    public WriteBufferStore(RocksStore store, int tableBytes, TimeProvider? time = null)
    {
        _store = store;
        _tables = new ChangeTables(tableBytes, time ?? TimeProvider.System);
        _onSort = OnSort;
        _below = Share(store.Snapshot());
        _table = _tables.Take();
        _thread = new Thread(Run) { IsBackground = true, Name = "granary store" };
        _thread.Start();
    }

    /// <summary>
    /// Called on the drain thread after a drain. The owner should replace its snapshot: an older one pins a table, and what it reads from
    /// RocksDB is not cached.
    /// </summary>
    public Action? OnDrained { get; set; }

    public long SizeBytes => _store.SizeBytes + WaitingBytes;

    public long UnflushedBytes => _store.UnflushedBytes + WaitingBytes;

    public string? Failure => _store.Failure;

    public VersionCache? Versions => _store.Versions;

    public StoreStatistics Statistics
    {
        get
        {
            var (statistics, waiting) = (_store.Statistics, WaitingBytes);
            return statistics with
            {
                SizeBytes = statistics.SizeBytes + waiting,
                MemtableBytes = statistics.MemtableBytes + waiting,
                KeysCount = Math.Max(0, statistics.KeysCount + _table.Value.AddedKeys + (_frozenTable?.AddedKeys ?? 0)),
            };
        }
    }

    /// <summary>
    /// Whether the buffer only borrows an unfinished store to fill it. Tables are then drained as files, so a crash can leave a part of a
    /// batch, and ranges cannot be deleted.
    /// </summary>
    internal bool IsBulkLoad { get; init; }

    /// <summary>The capacity of the current table.</summary>
    internal int TableBytes => _table.Value.CapacityBytes;

    private long WaitingBytes => _table.Value.Bytes + (_frozenTable?.Bytes ?? 0);

    public IStoreBatch CreateBatch() => _store.CreateBatch();

    public void Write(IStoreBatch batch)
    {
        var changes = (RocksBatch)batch;
        if (changes.HasRanges)
        {
            // Drain most of the buffer before taking the lock, so that other writers can continue.
            CatchUp();
        }

        using var writing = _writing.EnterScope();
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        if (_hasFailed)
        {
            // The drain thread cannot report its failure. Retry here, so that the caller gets the error if it persists.
            Drain();
        }

        if (!_table.Value.Takes(changes))
        {
            if (!changes.HasRanges)
            {
                _tables.OnFull(IsBulkLoad);
            }

            StartTable();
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
        // Writers can continue during both drains.
        Drain();
        lock (_writing)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            Freeze();
        }

        Drain();
    }

    /// <summary>Returns to a small table. The owner should then replace its snapshot, which pins the large one.</summary>
    /// <exception cref="StoreFullException">The disk is full.</exception>
    public void Shrink()
    {
        lock (_writing)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            _tables.Shrink();
            if (!_tables.HasCurrentSize(_table.Value))
            {
                StartTable();
            }
        }

        Drain();
    }

    public void Flush()
    {
        CatchUp();
        _store.Flush();
    }

    public void Reclaim(Family family, bool isThorough = false) => _store.Reclaim(family, isThorough);

    public void Erase(CancellationToken cancellationToken) => _store.Erase(cancellationToken);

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
                // RocksDB persists what it has received when it is closed.
                CatchUp();
            }
            catch (Exception exception) when (exception is IOException or RocksException)
            {
                // As after a crash, the writes are replayed from the log.
            }

            using var draining = _draining.EnterScope();
            using var gate = _gate.EnterScope();
            (_isDisposed, _frozen) = (true, null);
        }

        _hasWork.Set();
        _thread.Join();
        _below.Release();
        if (!IsBulkLoad)
        {
            _store.Dispose();
        }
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
                // The table stays frozen, and the next write retries the drain.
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

    /// <summary>Continues with an empty table of the current size, if one is available.</summary>
    private void StartTable()
    {
        Freeze();
        _hasWork.Set();
        if (_tables.HasCurrentSize(_table.Value))
        {
            return;
        }

        // The table is empty, so it can be replaced without changing the layers below it.
        var (before, next) = (_table, _tables.Take());
        lock (_gate)
        {
            _table = next;
        }

        before.Release();
    }

    /// <summary>
    /// Freezes the current table and starts a new one, unless it is empty. At most one table is frozen, so a writer that outpaces the drain
    /// thread drains the previous one itself.
    /// </summary>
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

    /// <summary>Writes the frozen table to RocksDB, if there is one.</summary>
    private void Drain()
    {
        using var draining = _draining.EnterScope();
        if (_frozen is { } frozen)
        {
            WriteThrough(frozen);

            // OnDrained is not called from here: the caller may hold a lock that the callback needs.
            Volatile.Write(ref _hasDrained, true);
            _hasWork.Set();
        }

        _hasFailed = false;
    }

    /// <summary>Writes to RocksDB, which then contains everything except the current table.</summary>
    private void WriteThrough(IOrderedChanges changes)
    {
        if (IsBulkLoad)
        {
            _store.Ingest(changes);
        }
        else
        {
            _store.WriteInOrder(changes);
        }

        var next = Share(_store.Snapshot());
        Shared<IStoreSnapshot> before;
        lock (_gate)
        {
            (before, _below, _frozen, _frozenTable) = (_below, next, null, null);
        }

        before.Release();
    }
}
