using Google.Protobuf;
using Granary.Files;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Views;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>Serves copies of this member's replica, one chunk per request. A transfer outlives its connection, so the receiver resumes after a cut.</summary>
internal sealed class ReplicaSender(StoredReplica stored) : IDisposable
{
    /// <summary>How long an idle transfer is kept.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(60);

    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, Transfer> _transfers = [];
    private bool _isDisposed;

    /// <summary>Returns a chunk, or null if this member has no replica that is new enough, or no longer has the transfer.</summary>
    public Task<Chunk?> Read(ulong receiver, ChunkRequest request) =>
        Task.Factory.StartNew(() => Next(receiver, request), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Ends the idle transfers, whose store snapshots pin deleted data.</summary>
    public void Expire()
    {
        lock (_gate)
        {
            _transfers.Where(static pair => !pair.Value.Used.IsWithin(IdleTimeout)).Select(static pair => pair.Key).ToList().ForEach(End);
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            _transfers.Keys.ToList().ForEach(End);
        }
    }

    private Chunk? Next(ulong receiver, ChunkRequest request)
    {
        lock (_gate)
        {
            if (_transfers.GetValueOrDefault(receiver) is not { } transfer || transfer.Id != request.TransferId)
            {
                if (_isDisposed || request.Number > 0 || stored.Replica is not { } replica || replica.State.AppliedIndex < request.MinRecord)
                {
                    return null;
                }

                End(receiver);
                transfer = _transfers[receiver] = new Transfer(request.TransferId, replica.View());
            }

            return transfer.Read(request.Number);
        }
    }

    private void End(ulong receiver)
    {
        if (_transfers.Remove(receiver, out var transfer))
        {
            transfer.Dispose();
        }
    }

    private sealed class Transfer(ulong id, ReplicaView view) : IDisposable
    {
        private readonly long _lastRecord = view.State.AppliedIndex;
        private readonly IEnumerator<byte[]> _chunks = ReplicaCopy.Chunks(view.Snapshot).GetEnumerator();
        private long _number = -1;
        private Chunk? _current;
        private bool _isDisposed;

        public ulong Id => id;

        public LastSeen Used { get; } = new();

        // The current chunk is kept, because its response may be lost.
        public Chunk? Read(long number)
        {
            Used.Mark();
            if (number == _number + 1 && !_isDisposed)
            {
                var data = _chunks.MoveNext() ? _chunks.Current : [];
                _number = number;
                _current = new Chunk
                {
                    LastRecord = _lastRecord,
                    Data = UnsafeByteOperations.UnsafeWrap(data),
                    Crc32C = Crc32C.Compute(data),
                };
                if (data.Length == 0)
                {
                    Dispose();
                }
            }

            return number == _number ? _current : null;
        }

        public void Dispose()
        {
            if (!Interlocked.Exchange(ref _isDisposed, true))
            {
                _chunks.Dispose();
                view.Dispose();
            }
        }
    }
}
