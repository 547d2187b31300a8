using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Orleans.Concurrency;
using Orleans.Runtime;
using Orleans.Streams.Core;

namespace Granary.Streams.Subscribers;

/// <summary>Reports subscriptions that will not do what their author expects. It logs each warning once per grain type.</summary>
internal sealed partial class SubscriberChecks(ILogger<SubscriberChecks> logger)
{
    private const string WorkerAdvice =
        "Each event reaches only one worker on one silo. For a cache on every silo, use GetGranaryStream from Granary.Orleans.";

    private readonly ConcurrentDictionary<GrainType, bool> _workers = new();

    /// <summary>Applies Orleans' rules for stateless workers.</summary>
    /// <exception cref="InvalidOperationException">The grain is a stateless worker, and cannot have this subscription.</exception>
    public void CheckWorker(IGrainContext grain, bool hasToken)
    {
        var grainClass = grain.GrainInstance!.GetType();
        if (!grainClass.IsDefined(typeof(StatelessWorkerAttribute), inherit: true))
        {
            return;
        }

        if (hasToken || grain.GrainInstance is not IStreamSubscriptionObserver)
        {
            throw new InvalidOperationException(
                $"The stateless worker {grainClass} can subscribe only without a token, and if it implements IStreamSubscriptionObserver. "
                + WorkerAdvice);
        }

        if (_workers.TryAdd(grain.GrainId.Type, true))
        {
            LogWorker(logger, grainClass);
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "The stateless worker {GrainClass} subscribes to a stream. " + WorkerAdvice)]
    private static partial void LogWorker(ILogger logger, Type grainClass);
}
