using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Benchmarks.Comparisons;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Benchmarks.Providers;

/// <summary>Reports the first delivery of each item to its producer in this process.</summary>
[ImplicitStreamSubscription(Namespace)]
internal sealed class TimedItemGrain : Grain, IGrainWithStringKey, IStreamSubscriptionObserver
{
    private const string Namespace = "timed-items";

    private static readonly ConcurrentDictionary<(int Producer, long Timestamp), TaskCompletionSource<TimeSpan>> Undelivered = new();

    /// <summary>Publishes an item. The inner task completes with the time until its delivery.</summary>
    public static async Task<Task<TimeSpan>> Publish(IStreamProvider streams, int producer)
    {
        var now = Stopwatch.GetTimestamp();
        var delivered = Undelivered[(producer, now)] = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await streams.GetStream<(int, long, byte[])>(Namespace, $"{producer}").OnNextAsync((producer, now, ClientLoad.Value));
        return delivered.Task;
    }

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        handleFactory.Create<(int, long, byte[])>().ResumeAsync(Receive);

    private static Task Receive((int Producer, long Timestamp, byte[] Value) item, StreamSequenceToken? token)
    {
        if (Undelivered.TryRemove((item.Producer, item.Timestamp), out var delivered))
        {
            delivered.SetResult(Stopwatch.GetElapsedTime(item.Timestamp));
        }

        return Task.CompletedTask;
    }
}
