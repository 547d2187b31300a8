using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Streams;

/// <summary>Delivers the changes of keys to the application's grains, from the source that <see cref="DeliveryChoice"/> names.</summary>
internal abstract partial class KeyDelivery(DeliveryChoice choice, ILogger logger) : SiloWorker
{
    public override void Participate(ISiloLifecycle lifecycle)
    {
        StartStep.RecordKeySubscriptions.Run(lifecycle, RecordStarts);
        if (!choice.IsPaused)
        {
            // An agent writes its last checkpoints even if the stop has timed out.
            StartStep.DeliverKeyChanges.Run(lifecycle, _ => Begin(Repeat), _ => End(CancellationToken.None));
        }
    }

    /// <summary>Starts the new implicit subscriptions, and tells the others of a restore, before anything in this silo can write.</summary>
    protected abstract Task RecordStarts(CancellationToken cancellationToken);

    /// <summary>Runs one agent until its source ends.</summary>
    protected abstract Task Deliver(CancellationToken stopping);

    [LoggerMessage(1, LogLevel.Warning, "Cannot deliver the subscriptions to keys; retrying.")]
    private static partial void LogFailed(ILogger logger, Exception exception);

    private Task Repeat(CancellationToken stopping) => new WorkerLoop(failure => LogFailed(logger, failure)).Run(Deliver, stopping);
}
