using Granary.Replication;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Subscribers;

namespace Granary.Streams.Delivery;

/// <summary>Sends one subscription's batches to its grain, one at a time, and each until the grain acknowledges it.</summary>
internal sealed class GrainDelivery(Subscription subscription, StreamCursor cursor, DeliveryServices services) : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _attempted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile StreamCursor _cursor = cursor;
    private IDeliveryExtension? _subscriber;
    private int _timeouts;

    public CursorProgress Progress => _cursor.Progress;

    /// <summary>Completes when the first call to the grain has succeeded or failed.</summary>
    public Task Attempted => _attempted.Task;

    /// <summary>Starts the delivery, which calls <paramref name="acknowledged"/> after each batch.</summary>
    public void Start(Action acknowledged) => _ = Background.Run(() => Run(acknowledged, _stopping.Token));

    // Callers hold locks, so the loop must not continue on their thread.
    public void Dispose() => _stopping.CancelAsync().Ignore();

    private async Task Run(Action acknowledged, CancellationToken cancellationToken)
    {
        var (grain, stream) = (subscription.Grain, subscription.Stream);
        for (var attempts = 1; !cancellationToken.IsCancellationRequested; attempts++)
        {
            Exception? failure = null;
            try
            {
                var batch = await _cursor.Read(cancellationToken);
                var result = await Send(batch, cancellationToken);
                if (result.IsAcknowledged)
                {
                    _cursor.Acknowledge(batch);
                    acknowledged();
                    attempts = 0;
                }
                else if (result.RewindTo > 0)
                {
                    using var previous = _cursor;
                    _cursor = services.FanOut.Open(CommitStream.KeysOf(stream), result.RewindTo);
                    attempts = 0;
                }
            }
            catch (Exception exception)
            {
                failure = exception;
            }

            _attempted.TrySetResult();
            if (attempts > 0)
            {
                await services.Retries.Wait(failure, attempts, stream, grain.ToString(), cancellationToken);
            }
        }

        _cursor.Dispose();
    }

    // The timeout doubles each time that it expires. A slow grain that deactivates after each batch could otherwise never acknowledge one.
    private async Task<DeliveryResult> Send(StreamBatch batch, CancellationToken cancellationToken)
    {
        var limit = new Backoff(services.Options.Value.ResponseTimeout, TimeSpan.FromDays(1)).After(_timeouts + 1);
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(limit);
        try
        {
            _subscriber ??= services.Grains.GetGrain<IDeliveryExtension>(subscription.Grain);
            var result = await _subscriber.Deliver(
                subscription.Id, subscription.Stream, subscription.Epoch, services.Owner, batch, timeout.Token);
            if (result.IsAcknowledged)
            {
                _timeouts = 0;
            }

            return result;
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            _timeouts++;
            throw new TimeoutException($"The grain has not responded within {limit.TotalSeconds} s. It may be slow or unreachable.");
        }
    }
}
