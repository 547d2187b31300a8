using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Granary.Log;
using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests.Simulation;

/// <summary>A member's disk. A crash loses every record that has not been flushed, and a test can stall its flushes.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The log that opens a handle owns it.")]
internal sealed class SimulatedDisk(ulong member, Checker checker, Random random)
{
    public const string CrashMessage = "The process has crashed.";

    private readonly object _gate = new();
    private readonly List<(long Position, byte[] Record)> _durable = [];
    private long _lastPosition;
    private Handle? _open;

    /// <summary>While it is set, no flush completes.</summary>
    public bool IsStalled
    {
        get;
        set
        {
            lock (_gate)
            {
                field = value;
                Monitor.PulseAll(_gate);
            }
        }
    }

    /// <summary>The upper bound of the random duration of a flush.</summary>
    public int MaxFlushMilliseconds { get; set; }

    public IRecordLog Open(ReplayRecord replay)
    {
        lock (_gate)
        {
            _durable.ForEach(record => replay(record.Position, record.Record));
            return _open = new Handle(this);
        }
    }

    public void Crash()
    {
        lock (_gate)
        {
            _open = null;
            IsStalled = false;
        }
    }

    private void Flush(Handle handle, List<byte[]> records)
    {
        if (MaxFlushMilliseconds > 0)
        {
            Thread.Sleep(Next(MaxFlushMilliseconds + 1));
        }

        lock (_gate)
        {
            while (IsStalled && _open == handle)
            {
                Monitor.Wait(_gate);
            }

            if (_open != handle)
            {
                throw new IOException(CrashMessage);
            }

            _durable.AddRange(records.Select(record => (++_lastPosition, record)));
            checker.Flushed(member, records.Select(static record => JournalFrame.Decode(record)));
        }
    }

    // A real log recycles whole segments, so any number of obsolete records may remain.
    private void Recycle(Handle handle, long through)
    {
        lock (_gate)
        {
            var kept = Next(2) * Next(20);
            _durable.RemoveAll(record => _open == handle && record.Position <= through - kept);
        }
    }

    private int Next(int limit)
    {
        lock (_gate)
        {
            return random.Next(limit);
        }
    }

    private sealed class Handle(SimulatedDisk disk) : IRecordLog
    {
        private readonly ArrayBufferWriter<byte> _record = new();
        private List<byte[]> _staged = [];

        public int MaxRecordBytes => 1 << 16;

        public bool HasSpaceFor(int maxBytes) => true;

        public IBufferWriter<byte> BeginRecord(int maxBytes)
        {
            _record.Clear();
            return _record;
        }

        public long EndRecord()
        {
            _staged.Add(_record.WrittenSpan.ToArray());
            return disk._lastPosition + _staged.Count;
        }

        public void Flush() => disk.Flush(this, Interlocked.Exchange(ref _staged, []));

        public void Recycle(long throughIndex) => disk.Recycle(this, throughIndex);

        public void Close()
        {
        }

        public void Dispose()
        {
        }
    }
}
