using System.Collections.Concurrent;
using Granary.Orleans;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Benchmarks.Providers;

internal interface ICountingGrain : IGrainWithStringKey
{
    Task<int> Count();
}

[GenerateSerializer]
internal sealed class ItemCount
{
    [Id(0)]
    public int Value { get; set; }

    [Id(1)]
    public StreamSequenceToken? Token { get; set; }
}

/// <summary>Counts each item once, by saving it with its token.</summary>
[ImplicitStreamSubscription(Namespace)]
internal sealed class SavingCounterGrain : Grain<ItemCount>, ICountingGrain, IStreamSubscriptionObserver
{
    public const string Namespace = "saved-counts";

    public Task<int> Count() => Task.FromResult(State.Value);

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<int>().ResumeAsync(Save, State.Token);

    private Task Save(int item, StreamSequenceToken? token)
    {
        State.Value++;
        State.Token = token;
        return WriteStateAsync();
    }
}

/// <summary>Counts each number once, as a handler. For a time, it reports how late that has arrived.</summary>
[ImplicitStreamSubscription(Namespace)]
internal sealed class HandlingCounterGrain : Grain<ItemCount>, ICountingGrain, IQueueHandler<int>, IQueueHandler<DateTimeOffset>
{
    public const string Namespace = "handled-counts";

    public static ConcurrentQueue<double> LateMilliseconds { get; } = [];

    public Task<int> Count() => Task.FromResult(State.Value);

    public Task HandleAsync(int item, StreamId stream)
    {
        State.Value++;
        return Task.CompletedTask;
    }

    public Task HandleAsync(DateTimeOffset item, StreamId stream)
    {
        LateMilliseconds.Enqueue((DateTimeOffset.UtcNow - item).TotalMilliseconds);
        return Task.CompletedTask;
    }
}
