using Google.Protobuf;
using Granary.Grains.Placement;
using Granary.Grains.Usage;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Streams;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.GrainDirectory;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Grains.Watches;

/// <summary>Runs this silo's <see cref="WatchHub"/>: feeds it with the stream of commits and with the requests of watch streams, one at a time.</summary>
[Reentrant, KeepAlive, SiloPlacement, GrainDirectory(KeyedGrainDirectory.OfSilos), ImplicitStreamSubscription(CommitStream.WatchNamespace)]
internal sealed partial class WatchHubGrain(
    Replica replica,
    ILeadership leadership,
    WatchStreams streams,
    WatchDemand demand,
    ILocalSiloDetails silo,
    WatchMetrics metrics,
    ILogger<WatchHubGrain> logger)
    : Grain, IWatchHubGrain, IAsyncBatchObserver<Commit>
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PauseAfterFailedPass = TimeSpan.FromSeconds(1);

    // The number of consecutive checks without a leader after which streams that require one fail.
    private const int ChecksWithoutLeader = 3;

    private readonly WatchHub _hub = new(replica.State.Revision, metrics);
    private Task _catchUp = Task.CompletedTask;
    private bool _isDeactivated;
    private int _checksWithoutLeader;

    // The store's revision and the hub's position at the last check.
    private long _checkedRevision;
    private long _checkedPosition;

    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        var commits = this.GetStreamProvider(CommitStream.WatchProviderName).GetStream<Commit>(CommitStream.WatchesOf(silo.SiloAddress));
        foreach (var subscription in await commits.GetAllSubscriptionHandles())
        {
            // The token's own commit may or may not be delivered again; it counts as delivered.
            await subscription.ResumeAsync(this, new RevisionToken(_hub.Position));
        }

        demand.Begin();
        PublishPosition();
        this.RegisterGrainTimer(Check, CheckInterval, CheckInterval);
    }

    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        // Only this activation knows the streams' watchers. Clients reconnect and resume from their last revision.
        foreach (var sendBuffer in streams.SendBuffers)
        {
            sendBuffer.Fail(new EtcdException(EtcdError.Stopped));
        }

        _isDeactivated = true;
        await _catchUp;
        replica.Pin.Update(null, null, 0);
    }

    public ValueTask Create(long stream, WatchCreateRequest request, Caller caller)
    {
        var state = replica.State;
        if (WatchAccess.Check(state.Auth, caller, request) is { } error)
        {
            return Refuse(stream, WatchAccess.Reason(error));
        }

        if (streams.SendBuffer(stream) is { } sendBuffer)
        {
            _hub.Create(stream, sendBuffer, request, state.Revision);
            CatchUpIfIdle();
        }

        return default;
    }

    public ValueTask Refuse(long stream, string reason)
    {
        if (streams.SendBuffer(stream) is { } sendBuffer)
        {
            _hub.Reject(stream, sendBuffer, reason, replica.State.Revision);
        }

        return default;
    }

    public ValueTask Cancel(long stream, long watchId)
    {
        // This may requeue watchers that waited for the canceled one's fragments, but need not start a catch-up. Between two fragments a
        // watcher is either unsynced, so the catch-up loop is running, or stalled on a full send buffer, whose reader will call Resume.
        _hub.Cancel(stream, watchId, replica.State.Revision);
        return default;
    }

    public ValueTask RequestProgress(long stream)
    {
        _hub.RequestProgress(stream, replica.State.Revision);
        return default;
    }

    public ValueTask NotifyProgress(long stream)
    {
        _hub.NotifyProgress(stream, replica.State.Revision);
        return default;
    }

    public ValueTask Resume(long stream)
    {
        _hub.Resume(stream);
        CatchUpIfIdle();
        return default;
    }

    public ValueTask Close(long stream)
    {
        _hub.Close(stream);
        return default;
    }

    public ValueTask<WatcherSample[]> Sample(ByteString prefix) => new(MemberLoads.Sample(_hub.Watched.Where(keys => keys.Start.Span.StartsWith(prefix.Span))));

    public Task OnNextAsync(IList<SequentialItem<Commit>> items)
    {
        foreach (var item in items)
        {
            _hub.Deliver(item.Item);
        }

        PublishPosition();
        CatchUpIfIdle();
        return Task.CompletedTask;
    }

    public Task OnErrorAsync(Exception exception)
    {
        // The next commit reveals the gap.
        Log.StreamFailed(logger, exception);
        return Task.CompletedTask;
    }

    private void PublishPosition()
    {
        streams.RecordDelivered(_hub.Position);
        replica.Pin.Update(_hub.Position, _hub.Pins.OldestRevision(), _hub.Pins.Steps);
    }

    private void CatchUpIfIdle()
    {
        if (_catchUp.IsCompleted)
        {
            _catchUp = CatchUp();
        }
    }

    private async Task CatchUp()
    {
        while (!_isDeactivated && _hub.NextPass() is { } pass)
        {
            try
            {
                await Task.Run(() => pass.Run(replica));
                _hub.Complete(pass);
                PublishPosition();
            }
            catch (Exception exception)
            {
                Log.PassFailed(logger, exception);
                _hub.Abandon(pass);
                await Task.Delay(PauseAfterFailedPass);
            }
        }
    }

    private Task Check(CancellationToken cancellationToken)
    {
        CheckStream();
        CheckLeader();
        if (streams.CheckBudget() is > 0 and var evicted)
        {
            Log.Evicted(logger, evicted);
        }

        return Task.CompletedTask;
    }

    /// <summary>A fallback for the commit stream: if it stalls, watchers catch up from history every second.</summary>
    private void CheckStream()
    {
        if (_hub.Position == _checkedPosition && _hub.Position < _checkedRevision)
        {
            Log.StreamStalled(logger, _hub.Position, _checkedRevision);
            _hub.AdvanceWithoutStream(_checkedRevision);
            PublishPosition();
            CatchUpIfIdle();
        }

        (_checkedPosition, _checkedRevision) = (_hub.Position, replica.State.Revision);
    }

    private void CheckLeader()
    {
        _checksWithoutLeader = leadership.IsFailoverOverdue ? _checksWithoutLeader + 1 : 0;
        if (_checksWithoutLeader >= ChecksWithoutLeader)
        {
            foreach (var sendBuffer in streams.SendBuffers.Where(static sendBuffer => sendBuffer.RequiresLeader))
            {
                sendBuffer.Fail(new EtcdException(EtcdError.NoLeader));
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Warning, "The commit stream reported an error; reading the missed revisions from history.")]
        public static partial void StreamFailed(ILogger logger, Exception exception);

        [LoggerMessage(3, LogLevel.Warning, "The commit stream is stalled at revision {Position} while the store is at {Revision}; resuming from history.")]
        public static partial void StreamStalled(ILogger logger, long position, long revision);

        [LoggerMessage(2, LogLevel.Error, "Could not catch up lagging watchers; retrying.")]
        public static partial void PassFailed(ILogger logger, Exception exception);

        [LoggerMessage(4, LogLevel.Warning, "Closed {Count} watch streams whose clients do not read, because others wait for memory.")]
        public static partial void Evicted(ILogger logger, int count);
    }
}
