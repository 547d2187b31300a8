using Google.Protobuf;
using Granary.Files;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Views;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>
/// Serves copies of this member's replica, one chunk per request. A transfer outlives its connection, so the receiver resumes after a cut.
/// </summary>
/// <remarks>
/// A transfer pins what is overwritten meanwhile. It ends when half of the disk's unneeded space is gone, before any write is rejected. The
/// log of those writes would not have been kept either, so the copy would have been too old on arrival.
/// </remarks>
internal sealed partial class ReplicaSender(StoredReplica stored, IDiskBudget? disk, TimeProvider time, ILogger logger) : IDisposable
{
    /// <summary>How long an idle transfer is kept.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(60);

    /// <summary>The time for the store to reclaim what a transfer has pinned. The next one would start from less space.</summary>
    public static readonly TimeSpan ReclaimTime = TimeSpan.FromSeconds(10);

    // Without this, a member whose disk is nearly full could send no copy, even with few writes.
    private const long MinPinnedBytes = 16 << 20;

    private readonly LastSeen _lackedSpace = new(time);
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, Transfer> _transfers = [];
    private bool _isDisposed;

    /// <summary>Returns a chunk, or null if this member has no replica that is new enough, or no longer has the transfer.</summary>
    public Task<Chunk?> Read(ulong receiver, ChunkRequest request) =>
        Task.Factory.StartNew(() => Next(receiver, request), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    /// <summary>Ends the transfers that are idle or pin too much.</summary>
    public void Expire()
    {
        lock (_gate)
        {
            _transfers.Where(static pair => !pair.Value.Used.IsWithin(IdleTimeout)).Select(static pair => pair.Key).ToList().ForEach(End);
            EndIfSpaceIsNeeded();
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
            EndIfSpaceIsNeeded();
            if (_transfers.GetValueOrDefault(receiver) is not { } transfer || transfer.Id != request.TransferId)
            {
                var mayStart = !_isDisposed && request.Number == 0 && !_lackedSpace.IsWithin(ReclaimTime);
                if (!mayStart || stored.Replica is not { } replica || replica.State.AppliedIndex < request.MinRecord)
                {
                    return null;
                }

                End(receiver);
                transfer = _transfers[receiver] = new Transfer(request.TransferId, replica.View(), disk);
            }

            return transfer.Read(request.Number);
        }
    }

    [LoggerMessage(
        47,
        LogLevel.Warning,
        "Stopped sending a snapshot to member {Member:x}, because writes need the disk space that it pins. " +
        "That member will lag until there are fewer writes, or this disk has more space.")]
    private static partial void LogLacksSpace(ILogger logger, ulong member);

    private void EndIfSpaceIsNeeded()
    {
        foreach (var (receiver, _) in _transfers.Where(static pair => pair.Value.PinsTooMuch()).ToList())
        {
            End(receiver);
            _lackedSpace.Mark();
            LogLacksSpace(logger, receiver);
        }
    }

    private void End(ulong receiver)
    {
        if (_transfers.Remove(receiver, out var transfer))
        {
            transfer.Dispose();
        }
    }

    private sealed class Transfer(ulong id, ReplicaView view, IDiskBudget? disk) : IDisposable
    {
        private readonly long _lastRecord = view.State.AppliedIndex;
        private readonly IEnumerator<byte[]> _chunks = ReplicaCopy.Chunks(view.Snapshot).GetEnumerator();
        private long _mostUnneededBytes = disk?.UnneededBytes ?? 0;
        private long _number = -1;
        private Chunk? _current;
        private bool _isDisposed;

        public ulong Id => id;

        public LastSeen Used { get; } = new();

        // Measured from the most that there was, because earlier garbage that is reclaimed meanwhile would hide the pin.
        public bool PinsTooMuch()
        {
            if (_isDisposed || disk?.UnneededBytes is not { } unneeded)
            {
                return false;
            }

            _mostUnneededBytes = Math.Max(_mostUnneededBytes, unneeded);
            return _mostUnneededBytes - unneeded > Math.Max(MinPinnedBytes, _mostUnneededBytes / 2);
        }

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
