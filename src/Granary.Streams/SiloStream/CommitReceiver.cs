using Granary.Storage.Replicas;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Streams.SiloStream;

/// <summary>
/// Notifies the pulling agent of new commits. It waits for them inside the read, so delivery needs no polling and no timer.
/// </summary>
internal sealed class CommitReceiver(Replica replica, CommitCache cache, StreamId streamId, GrainDemand demand)
    : IQueueAdapterReceiver, IDisposable
{
    // Without subscribers the agent is notified at most this often. It discovers new subscribers when it is notified.
    private static readonly TimeSpan UnfollowedInterval = TimeSpan.FromMilliseconds(25);

    // Each notification wakes two threads, which is a noticeable part of a quiet store's CPU time.
    private static readonly TimeSpan UnlikelyInterval = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _shutdown = new();

    // The first notification is for the newest commit, however old: a subscription and a commit may precede the agent's first read.
    private long _last;

    public Task Initialize(TimeSpan timeout) => Task.CompletedTask;

    public Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount) => GetQueueMessagesAsync(maxCount, CancellationToken.None);

    public async Task<IList<IBatchContainer>> GetQueueMessagesAsync(int maxCount, CancellationToken cancellationToken)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _shutdown.Token);
        try
        {
            await demand.Begun.WaitAsync(either.Token);
            if (!cache.IsFollowed)
            {
                await Task.Delay(demand.IsUnlikely && _last > 0 ? UnlikelyInterval : UnfollowedInterval, either.Token);
            }

            await replica.Feed.WaitBeyond(_last, either.Token);

            // This only signals that there are new commits. Each consumer's cursor reads the commits themselves.
            var newest = replica.Feed.LastRevision;
            var first = _last == 0 ? newest : Math.Max(_last + 1, replica.State.CompactedRevision);
            _last = newest;
            return [new CommitContainer(streamId, first, [])];
        }
        catch (OperationCanceledException) when (either.IsCancellationRequested)
        {
            return [];
        }
    }

    public Task MessagesDeliveredAsync(IList<IBatchContainer> messages) => Task.CompletedTask;

    public Task Shutdown(TimeSpan timeout)
    {
        _shutdown.Cancel();
        return Task.CompletedTask;
    }

    public void Dispose() => _shutdown.Dispose();
}
