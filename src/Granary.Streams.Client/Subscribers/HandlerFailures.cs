using Granary.Streams.Reading;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Streams.Subscribers;

/// <summary>
/// Applies the retry limit when a grain's handler throws. It runs in the grain's turn, so no other failure can cause a skip.
/// </summary>
internal sealed partial class HandlerFailures(
    IOptions<DurableSubscriptionOptions> options, SubscriptionMetrics metrics, ILogger<HandlerFailures> logger)
{
    private readonly StreamRetries _retries = new(logger);

    /// <summary>Returns the response to a batch in which the handler has thrown.</summary>
    public async Task<DeliveryResult> Respond(IGrainContext grain, Consumer consumer, StreamBatch batch, Exception exception)
    {
        grain.ActivationServices.GetService<IDeliveryFailures>()?.Report(grain, exception);
        if (exception is InconsistentStateException)
        {
            // Orleans does this when the exception leaves a grain call. The next activation reads the current state.
            grain.Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationError, exception.Message));
        }

        var completed = consumer.CountCompleted(batch);
        var item = batch.Items[completed];
        var failures = completed == 0 ? batch.HandlerFailures + 1 : 1;

        // A batch observer may have failed for any of its commits. The sender finds out which, by retrying them one at a time.
        var isCause = consumer.Handler.BatchObserver is null || completed == batch.Items.Length - 1;
        var commit = item.Commit ?? consumer.Repair;
        if (isCause && failures > options.Value.RetryLimit && commit is not null && !consumer.IsDetached)
        {
            var failed = new FailedCommit
            {
                Subscriber = grain.GrainId,
                Stream = consumer.Stream,
                Commit = commit,
                Failures = failures,
                Exception = exception,
                Services = grain.ActivationServices,
            };
            try
            {
                if (await options.Value.OnRetryLimit!(failed))
                {
                    LogSkipped(logger, exception, grain.GrainId, commit.Revision, consumer.Stream, failures);
                    metrics.CountFailure(grain.GrainId.Type);
                    metrics.CountSkip(grain.GrainId.Type);
                    consumer.Position = item.Next;
                    return DeliveryResult.Retry with { Completed = completed + 1 };
                }
            }
            catch (Exception inCallback)
            {
                exception = new AggregateException("Both the handler and OnRetryLimit have thrown.", exception, inCallback);
            }
        }

        _retries.Log(exception, failures, consumer.Stream, grain.GrainId.ToString());
        return DeliveryResult.Retry with { Completed = completed, Error = StreamRetries.Summarize(exception) };
    }

    [LoggerMessage(2, LogLevel.Warning, "{Grain} skips revision {Revision} of stream {Stream}, after {Failures} failures.")]
    private static partial void LogSkipped(
        ILogger logger, Exception exception, GrainId grain, long revision, StreamId stream, int failures);
}
