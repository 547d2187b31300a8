using System.Collections.Concurrent;
using System.Text;
using Granary.Mvcc.Keys;
using Granary.Streams.Reading;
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
    private readonly ConcurrentDictionary<GrainType, bool> _loops = new();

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

    /// <summary>Warns if a batch has a change of the key in which Granary's grain storage keeps the subscriber's own state.</summary>
    public void CheckOwnState(GrainId grain, StreamBatch batch)
    {
        foreach (var item in batch.Items)
        {
            var events = item.Commit?.Events ?? [];
            for (var i = 0; i < events.Count; i++)
            {
                var key = events[i].Kv.Key;
                if (IsStateOf(grain, key.Span) && _loops.TryAdd(grain.Type, true))
                {
                    LogOwnState(logger, grain, KeyText.Quoted(key));
                }
            }
        }
    }

    private static bool IsStateOf(GrainId grain, ReadOnlySpan<byte> key) =>
        key.StartsWith("orleans/"u8) && key.EndsWith(Encoding.UTF8.GetBytes($"/{grain}/state"));

    [LoggerMessage(1, LogLevel.Warning, "The stateless worker {GrainClass} subscribes to a stream. " + WorkerAdvice)]
    private static partial void LogWorker(ILogger logger, Type grainClass);

    [LoggerMessage(
        2,
        LogLevel.Warning,
        "{Grain} receives the changes of its own state, {Key}. If it saves its state for each event, it triggers itself forever. "
        + "Subscribe to a longer prefix, or ignore the keys under orleans/.")]
    private static partial void LogOwnState(ILogger logger, GrainId grain, string key);
}
