using System.Runtime.CompilerServices;
using Granary.Mvcc;
using Granary.Platform;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>Fetches a copy of another member's replica when the log does not continue from this one, and loads it into the store.</summary>
/// <remarks>A replica holds only committed records, so any member's copy will do if it reaches the log's base.</remarks>
internal sealed partial class ReplicaFetcher(
    ulong memberId,
    RaftEngineOptions options,
    StoredReplica stored,
    SnapshotSpool spool,
    LogTrimmer trimmer,
    PeerClient client,
    ClusterView view,
    PublishedIndex published,
    EngineLifetime lifetime,
    ILogger logger) : ISnapshotFetcher
{
    // A source that has failed this often in a row is abandoned for another one.
    private const int MaxAttempts = 10;
    private const int MaxFailedTransfers = 3;

    private static readonly TimeSpan ChunkTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan ProgressInterval = TimeSpan.FromSeconds(5);

    private readonly Lock _gate = new();
    private readonly SnapshotSpace _space = new(options, logger);
    private Task _fetching = Task.CompletedTask;
    private int _failedTransfers;

    /// <summary>Completes when the transfer in progress has ended.</summary>
    public Task Fetching => Volatile.Read(ref _fetching);

    /// <summary>The bytes of the latest transfer so far.</summary>
    public long ReceivedBytes { get; private set; }

    /// <summary>Whether a fetched copy is waiting to be loaded.</summary>
    public bool HasCopy => spool.LastRecord is not null;

    public bool HasOrFetches(SnapshotMetadata snapshot, ulong source) => Require(EntryPayload.LastRecordOf(snapshot), source);

    /// <summary>Returns whether this member has the state up to a record on disk. If not, it starts getting it there, preferably from the given member.</summary>
    public bool Require(RecordIndex record, ulong source)
    {
        // The store is read last: it takes the copy's place before the copy is deleted.
        if (options.IsWitness || spool.LastRecord >= record || stored.Durable >= record)
        {
            return true;
        }

        lock (_gate)
        {
            if (stored.Applied >= record)
            {
                trimmer.RequestFlush();
            }
            else if (_fetching.IsCompleted)
            {
                _fetching = lifetime.Run(stopping => Fetch(record, source, stopping));
            }
        }

        return false;
    }

    /// <summary>Replaces the store's content with the fetched copy, if that is newer. The replica must not be open.</summary>
    public void Load(IStore store, CancellationToken cancellationToken)
    {
        try
        {
            Load(stored.Durable, Replace, cancellationToken);
        }
        catch (InvalidDataException exception)
        {
            Log.Failed(logger, exception.Message);
        }

        void Replace(Action<IStore> fill)
        {
            _space.Retry(cancellationToken).Run(() => ReplicaCopy.Discard(store));
            fill(store);
        }
    }

    /// <summary>Replaces the content of the open replica with the fetched copy, if that is newer.</summary>
    /// <exception cref="EngineFailedException">The store is incomplete. The next start loads or fetches a copy again.</exception>
    public void Load(Follower follower, CancellationToken cancellationToken)
    {
        try
        {
            Load(new RecordIndex(follower.AppliedIndex), follower.Replace, cancellationToken);
        }
        catch (Exception exception) when (exception is InvalidDataException or IOException)
        {
            throw new EngineFailedException(
                $"a snapshot could not be loaded, which the next start tries again: {exception.Message}", exception);
        }
    }

    private void Load(
        RecordIndex current, Action<Action<IStore>> replace, CancellationToken cancellationToken) => spool.Consume((lastRecord, chunks) =>
    {
        var retry = _space.Retry(cancellationToken);
        if (lastRecord <= current)
        {
            // The copy may be what has acknowledged the log's base, so the store must have those records before it is deleted.
            retry.Run(() => stored.Replica?.Flush());
            return;
        }

        _space.RequireForNewReplica(new FileInfo(options.Directory.SnapshotPath).Length);
        var start = options.Clock.GetTimestamp();
        var progress = new MessageThrottle(options.Clock, ProgressInterval);
        stored.Durable = StoredReplica.Nothing;
        var reported = chunks.Select((chunk, number) =>
        {
            cancellationToken.ThrowIfCancellationRequested();
            _space.RequireForNewReplica(chunk.Length);
            if (progress.TryPass())
            {
                Log.Loading(logger, lastRecord.Value, number);
            }

            return chunk;
        });
        replace(store => ReplicaCopy.Fill(store, reported, retry));
        stored.Durable = lastRecord;
        Log.Loaded(logger, lastRecord.Value, options.Clock.GetElapsedTime(start).TotalSeconds);
    });

    private void RecordFailure(string reason)
    {
        Log.Failed(logger, reason);
        if (options.Host is { IsEstablished: false } && ++_failedTransfers >= MaxFailedTransfers)
        {
            throw new EngineFailedException($"the transfer of the store keeps failing: {reason}");
        }
    }

    private async Task Fetch(RecordIndex record, ulong preferred, CancellationToken stopping)
    {
        var others = view.Latest.Members.Where(static row => !row.IsWitness).Select(static row => row.Id);
        foreach (var source in others.Prepend(preferred).Distinct().Where(id => id != memberId && id != 0))
        {
            if (!_space.MayStartTransfer())
            {
                break;
            }

            try
            {
                if (await spool.Write(Receive(source, record, stopping)))
                {
                    published.Wake();
                    return;
                }
            }
            catch (IOException exception)
            {
                RecordFailure(exception.Message);
            }
        }

        await Task.Delay(RetryInterval, stopping);
    }

    // Ends early if the source has no copy, or stops responding.
    private async IAsyncEnumerable<Chunk> Receive(ulong source, RecordIndex record, [EnumeratorCancellation] CancellationToken stopping)
    {
        var request = new ChunkRequest { TransferId = RandomId.New(), MinRecord = record.Value };
        var progress = new MessageThrottle(options.Clock, ProgressInterval);
        ReceivedBytes = 0;
        for (var failures = 0; failures < (request.Number == 0 ? 1 : MaxAttempts);)
        {
            var response = await client.TryCall(source, new PeerRequest { Chunk = request }, ChunkTimeout, stopping);
            if (response is { Chunk: null })
            {
                break;
            }

            if (response?.Chunk is { } chunk && SnapshotSpool.IsIntact(chunk))
            {
                if (failures > 0)
                {
                    Log.Resumed(logger, source, request.Number);
                }

                failures = 0;
                ReceivedBytes += chunk.Data.Length;
                _space.RequireForChunk(chunk.Data.Length, ReceivedBytes);
                request.Number++;
                if (progress.TryPass())
                {
                    Log.Receiving(logger, chunk.LastRecord, source, ReceivedBytes >> 20);
                }

                yield return chunk;
            }
            else if (++failures < MaxAttempts && request.Number > 0)
            {
                await Task.Delay(RetryInterval, stopping);
            }
        }

        if (request.Number > 0)
        {
            RecordFailure($"member {source:x} has stopped sending it");
        }
    }

    private static partial class Log
    {
        [LoggerMessage(40, LogLevel.Information, "Receiving a snapshot at record {Record} from member {Member:x}: {Mebibytes} MiB so far.")]
        public static partial void Receiving(ILogger logger, long record, ulong member, long mebibytes);

        [LoggerMessage(41, LogLevel.Information, "Resumed the snapshot from member {Member:x} at chunk {Chunk}.")]
        public static partial void Resumed(ILogger logger, ulong member, long chunk);

        [LoggerMessage(42, LogLevel.Information, "Loading the snapshot at record {Record}: {Chunks} chunks so far.")]
        public static partial void Loading(ILogger logger, long record, int chunks);

        [LoggerMessage(43, LogLevel.Information, "Loaded the snapshot at record {Record} in {Seconds:0.0} s.")]
        public static partial void Loaded(ILogger logger, long record, double seconds);

        [LoggerMessage(44, LogLevel.Warning, "A snapshot transfer failed and will be repeated: {Reason}")]
        public static partial void Failed(ILogger logger, string reason);
    }
}
