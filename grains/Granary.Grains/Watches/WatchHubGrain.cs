using Google.Protobuf;
using Granary.Grains.Placement;
using Granary.Grains.Usage;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Feed;
using Granary.Streams;
using Granary.Streams.Reading;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.GrainDirectory;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Grains.Watches;

/// <summary>Runs this silo's <see cref="WatchHub"/> on the stream of commits and the requests of watch streams.</summary>
/// <remarks>
/// <para>
/// The grain filters its own stream: <see cref="TrySkip"/> advances the hub past commits that match no watcher. That method alone runs
/// outside the grain's turns, and is the reason why they hold <see cref="Gate"/>.
/// </para>
/// <para>
/// The implicit subscription is declared for members of earlier releases, whose hubs depend on it. Orleans may read a grain type's
/// subscriptions from the manifest of any member.
/// </para>
/// </remarks>
[Reentrant, KeepAlive, SiloPlacement, GrainDirectory(KeyedGrainDirectory.OfSilos), ImplicitStreamSubscription(CommitStream.WatchNamespace)]
internal sealed partial class WatchHubGrain(
    Replica replica,
    ILeadership leadership,
    WatchStreams streams,
    WatchBudget budget,
    ILocalSiloDetails silo,
    WatchSubscriber subscriber,
    WatchMetrics metrics,
    ILogger<WatchHubGrain> logger)
    : Grain, IWatchHubGrain, IAsyncBatchObserver<Commit>, ICommitFilter
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    // The number of consecutive checks without a leader after which streams that require one fail.
    private const int ChecksWithoutLeader = 3;

    private readonly WatchHub _hub = new(replica.State.Revision, metrics, revisionBytes: budget.RevisionBytes);
    private CatchUpLoop? _catchUp;
    private StreamSubscriptionHandle<Commit>? _subscription;
    private int _checksWithoutLeader;

    // The users and roles against which all watchers were last checked.
    private AuthState? _checkedAuth;

    public Lock Gate => _hub.FanOut.Gate;

    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        _catchUp = new CatchUpLoop(_hub.FanOut, replica, exception => Log.PassFailed(logger, exception), PublishPosition);
        PublishPosition();

        // The provider serves all stores, and finds this one's commits through the calling grain.
        GrainContext.SetComponent(subscriber);
        var commits = this.GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>(CommitStream.WatchesOf(silo.SiloAddress));
        _subscription = await commits.SubscribeAsync(this, new RevisionToken(_hub.Position + 1));
        this.RegisterGrainTimer(Check, CheckInterval, CheckInterval);
    }

    public override async Task OnDeactivateAsync(DeactivationReason reason, CancellationToken cancellationToken)
    {
        // Only this activation knows the streams' watchers. Clients reconnect and resume from their last revision.
        foreach (var sendBuffer in streams.SendBuffers)
        {
            sendBuffer.Fail(new EtcdException(EtcdError.Stopped));
        }

        await _subscription!.UnsubscribeAsync();
        await _catchUp!.Stop();
        replica.Pin.Update(null, null, 0);
    }

    public ValueTask Create(long stream, WatchCreateRequest request, Caller caller)
    {
        // The revision is read under the lock, so that the hub cannot skip the new watcher's first commit.
        using var locked = Gate.EnterScope();
        var state = replica.State;
        if (WatchAccess.Check(state.Auth, caller, request) is { } error)
        {
            return Refuse(stream, WatchAccess.Reason(error));
        }

        if (streams.SendBuffer(stream) is { } sendBuffer)
        {
            _hub.Create(stream, sendBuffer, request, state.Revision, caller.IsServer ? null : new WatchGrant(replica, caller, state.Auth));
            CatchUpIfIdle();
        }

        return default;
    }

    public ValueTask Refuse(long stream, string reason)
    {
        using var locked = Gate.EnterScope();
        if (streams.SendBuffer(stream) is { } sendBuffer)
        {
            _hub.Reject(stream, sendBuffer, reason, replica.State.Revision);
        }

        return default;
    }

    public ValueTask Cancel(long stream, long watchId)
    {
        using var locked = Gate.EnterScope();
        _hub.Cancel(stream, watchId, replica.State.Revision);
        CatchUpIfIdle();
        return default;
    }

    public ValueTask RequestProgress(long stream)
    {
        using var locked = Gate.EnterScope();
        _hub.RequestProgress(stream, replica.State.Revision);
        return default;
    }

    public ValueTask NotifyProgress(long stream)
    {
        using var locked = Gate.EnterScope();
        _hub.NotifyProgress(stream, replica.State.Revision);
        return default;
    }

    public ValueTask Resume(long stream)
    {
        using var locked = Gate.EnterScope();
        _hub.Resume(stream);
        CatchUpIfIdle();
        return default;
    }

    public ValueTask Close(long stream)
    {
        using var locked = Gate.EnterScope();
        _hub.Close(stream);
        return default;
    }

    public ValueTask<WatcherSample[]> Sample(ByteString prefix) => new(MemberLoads.Sample(_hub.Watched.Where(keys => keys.Start.Span.StartsWith(prefix.Span))));

    public Task OnNextAsync(IList<SequentialItem<Commit>> items)
    {
        using var locked = Gate.EnterScope();
        foreach (var item in items)
        {
            _hub.Deliver(item.Item);
        }

        PublishPosition();
        CatchUpIfIdle();
        return Task.CompletedTask;
    }

    public bool TrySkip(IReadOnlyList<AppliedCommit> commits)
    {
        if (!_hub.TrySkip(commits))
        {
            return false;
        }

        PublishPosition();
        return true;
    }

    public Task OnErrorAsync(Exception exception)
    {
        // The stream repeats the batch.
        Log.StreamFailed(logger, exception);
        return Task.CompletedTask;
    }

    private void PublishPosition()
    {
        replica.Pin.Update(_hub.Position, _hub.Pins.OldestRevision(), _hub.Pins.Steps);
        streams.RecordDelivered(_hub.Position);
    }

    private void CatchUpIfIdle() => _catchUp!.StartIfNeeded(TaskScheduler.Current);

    private Task Check(CancellationToken cancellationToken)
    {
        CheckLeader();
        lock (Gate)
        {
            CancelDenied();
            _hub.Pins.Check();
            PublishPosition();
        }

        var evicted = streams.EvictStalled();
        if (evicted > 0)
        {
            Log.Evicted(logger, evicted);
        }

        return Task.CompletedTask;
    }

    private void CancelDenied()
    {
        var auth = replica.State.Auth;
        if (auth.IsEnabled && auth != _checkedAuth)
        {
            _checkedAuth = auth;
            _hub.CancelDenied();
            CatchUpIfIdle();
        }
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
        [LoggerMessage(1, LogLevel.Warning, "The commit stream reported an error; retrying.")]
        public static partial void StreamFailed(ILogger logger, Exception exception);

        [LoggerMessage(2, LogLevel.Error, "Could not catch up lagging watchers; retrying.")]
        public static partial void PassFailed(ILogger logger, Exception exception);

        [LoggerMessage(4, LogLevel.Warning, "Closed {Count} watch streams whose clients do not read.")]
        public static partial void Evicted(ILogger logger, int count);
    }
}
