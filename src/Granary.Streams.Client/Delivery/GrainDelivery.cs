using Granary.Mvcc.Keys;
using Granary.Platform;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Streams.Delivery;

/// <summary>Sends one subscription's batches to its grain, one at a time, and each until the grain acknowledges it.</summary>
internal sealed partial class GrainDelivery(Subscription subscription, IStreamCursor cursor, DeliveryServices services) : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _attempted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile IStreamCursor _cursor = cursor;
    private IDeliveryExtension? _subscriber;
    private int _timeouts;
    private volatile DeliveryFailure? _failure;

    // The end of the last batch that failed. Items are sent one at a time up to here, which finds the cause among them.
    private ItemPosition _isolateUntil;

    // The item that an operator has skipped, which stands for all parts of its commit, and the signal that ends the delay for it.
    private StreamItem? _skipped;
    private volatile TaskCompletionSource? _skipRequested;

    // The position before the skipped items. The next batch starts there, or a grain that replays from a token would ask for them.
    private ItemPosition? _skippedFrom;

    public Subscription Subscription => subscription;

    /// <summary>The range of an implicit subscription, or null.</summary>
    public KeyRange? Within { get; init; }

    /// <summary>The failures at the first unacknowledged item; null if there are none.</summary>
    public DeliveryFailure? Failure => _failure;

    public CursorProgress Progress => _cursor.Progress;

    /// <summary>Completes when the first call to the grain has succeeded or failed.</summary>
    public Task Attempted => _attempted.Task;

    /// <summary>Starts the delivery, which calls <paramref name="acknowledged"/> after each batch.</summary>
    public void Start(Action acknowledged) => _ = Background.Run(() => Run(acknowledged, _stopping.Token));

    /// <summary>Makes the next attempt drop the items of a revision. Returns false unless the delivery is failing at it.</summary>
    public bool Skip(long revision)
    {
        if (_failure?.Cause is not { } cause || cause.Revision != revision)
        {
            return false;
        }

        if (Interlocked.Exchange(ref _skipped, cause) != cause)
        {
            LogSkipped(services.Logger, subscription.Grain, revision, subscription.Stream);
            services.Metrics.CountSkip(subscription.Grain.Type);
        }

        _skipRequested?.TrySetResult();
        return true;
    }

    /// <summary>Makes the next attempt drop a gap, if the delivery is failing at one.</summary>
    public void SkipGap()
    {
        if (_failure?.Cause is { Commit: null } gap)
        {
            Skip(gap.Revision);
        }
    }

    // Callers hold locks, so the loop must not continue on their thread.
    public void Dispose() => _stopping.CancelAsync().Ignore();

    private async Task Run(Action acknowledged, CancellationToken cancellationToken)
    {
        for (var retries = 0; !cancellationToken.IsCancellationRequested;)
        {
            var clusterChanged = services.NextClusterChange;
            var hasAdvanced = false;
            StreamBatch? batch = null;
            try
            {
                batch = await _cursor.Read(cancellationToken);

                // A gap is sent alone, so that its first failure already names it as the cause.
                var isAlone = batch.From.IsBefore(_isolateUntil) || batch.Items[0].Commit is null;
                batch = isAlone ? batch with { Items = batch.Items[..1] } : batch;
                hasAdvanced = await Attempt(batch, acknowledged, cancellationToken);
            }
            catch (Exception) when (cancellationToken.IsCancellationRequested || batch is null)
            {
                // The delivery has been stopped, or its source has failed, which stops the agent.
            }
            catch (Exception exception)
            {
                var error = StreamRetries.Summarize(exception);
                RecordFailure(batch!.Items, error, isOfHandler: false, isTimeout: exception is TimeoutException);
                services.Retries.Log(exception, _failure!.Count, subscription.Stream, subscription.Grain.ToString());
            }

            _attempted.TrySetResult();
            var mayRetryQuickly = hasAdvanced || await WaitForRetry(retries + 1, clusterChanged, cancellationToken);
            retries = mayRetryQuickly ? 0 : retries + 1;
        }

        _cursor.Dispose();
    }

    /// <summary>Returns true if the delay has ended early, because the next attempt may have another result.</summary>
    private async Task<bool> WaitForRetry(int retries, Task clusterChanged, CancellationToken cancellationToken)
    {
        _skipRequested = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        if (_failure?.Cause is { } cause && IsSkipped(cause))
        {
            return true;
        }

        // Handlers often fail during a failover, and quick retries would use up their limit.
        var delay = Task.Delay(StreamRetries.Delays.After(retries), cancellationToken);
        return await Task.WhenAny(delay, _skipRequested.Task, _failure is { HandlerCount: > 0 } ? delay : clusterChanged) != delay;
    }

    // A gap can start within a large commit. It is not a part of that commit, and its error must reach the grain.
    private bool IsSkipped(StreamItem item) =>
        Volatile.Read(ref _skipped) is { } skipped && skipped.Revision == item.Revision
            && (skipped.Commit is null) == (item.Commit is null);

    /// <summary>Returns false if the next attempt must wait.</summary>
    private async ValueTask<bool> Attempt(StreamBatch batch, Action acknowledged, CancellationToken cancellationToken)
    {
        if (IsSkipped(batch.Items[0]))
        {
            _skippedFrom ??= batch.From;
            Acknowledge(batch, count: 1, acknowledged);
            return true;
        }

        batch = batch with
        {
            From = _skippedFrom ?? batch.From,
            ResetRevision = services.ResetRevision,
            Failures = _failure?.Count ?? 0,
            HandlerFailures = _failure?.HandlerCount ?? 0,
        };
        var result = await Send(batch, cancellationToken);
        if (result.RewindTo > 0)
        {
            using var previous = _cursor;
            _failure = null;
            _skipped = null;
            _skippedFrom = null;
            _cursor = services.Source.Open(CommitStream.KeysOf(subscription.Stream), result.RewindTo, within: Within);
            return true;
        }

        var completed = result.IsAcknowledged ? batch.Items.Length : result.Completed;
        if (completed > 0)
        {
            _skipped = null;
            _skippedFrom = null;
            Acknowledge(batch, completed, acknowledged);
        }

        if (result.Error is not null)
        {
            RecordFailure(batch.Items[completed..], result.Error, isOfHandler: true, isTimeout: false);
            return false;
        }

        return completed > 0;
    }

    private void Acknowledge(StreamBatch batch, int count, Action acknowledged)
    {
        var done = count == batch.Items.Length ? batch : batch with { Items = batch.Items[..count] };
        if (Array.Exists(done.Items, static item => item.Commit is null))
        {
            services.Metrics.CountGap(subscription.Grain.Type);
        }

        _failure = null;
        _cursor.Acknowledge(done);
        acknowledged();
    }

    private void RecordFailure(StreamItem[] suspects, string error, bool isOfHandler, bool isTimeout)
    {
        if (_isolateUntil.IsBefore(suspects[^1].Next))
        {
            _isolateUntil = suspects[^1].Next;
        }

        var count = (_failure?.Count ?? 0) + 1;
        var handlerCount = (_failure?.HandlerCount ?? 0) + (isOfHandler ? 1 : 0);
        _failure = new DeliveryFailure(suspects[0].Revision, suspects is [var only] ? only : null, count, handlerCount, error)
        {
            IsTimeout = isTimeout,
        };
        services.Metrics.CountFailure(subscription.Grain.Type);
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

    [LoggerMessage(6, LogLevel.Warning, "{Grain} skips revision {Revision} of stream {Stream}, at an operator's request.")]
    private static partial void LogSkipped(ILogger logger, GrainId grain, long revision, StreamId stream);
}

/// <summary>The failed attempts to deliver one item, of which <paramref name="HandlerCount"/> have reached the grain's handler.</summary>
/// <param name="Cause">The item; null as long as a later one of its batch may have caused the failure.</param>
internal sealed record DeliveryFailure(long Revision, StreamItem? Cause, int Count, int HandlerCount, string LastError)
{
    /// <summary>Whether the grain has not responded to the last attempt.</summary>
    public bool IsTimeout { get; init; }
}
