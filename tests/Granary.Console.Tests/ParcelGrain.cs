using Granary.Orleans;
using Orleans;
using Orleans.Runtime;

namespace Granary.Console.Tests;

internal enum Stage
{
    Packed,
    Sent,
}

internal interface IParcelGrain : IGrainWithIntegerKey
{
    Task Save(ParcelState state);

    Task<ParcelState> Read();
}

[GenerateSerializer]
internal sealed record ParcelState(string Email, DateTimeOffset SentAt, Stage Stage, string Notes)
{
    [Id(0)]
    public DateTimeOffset? ExpiresAt { get; init; }
}

[GenerateSerializer]
internal abstract record Scan(string Place);

[GenerateSerializer]
internal sealed record Weighed(string Place, decimal Kilograms, DateTimeOffset At, bool IsFragile, Stage? Stage) : Scan(Place)
{
    [Id(0)]
    public Dictionary<string, double> Sizes { get; init; } = [];

    [Id(1)]
    public List<TimeSpan> Delays { get; init; } = [];

    [Id(2)]
    public DateTime Utc { get; init; }

    [Id(3)]
    public DateOnly Day { get; init; }

    [Id(4)]
    public float Ratio { get; init; }

    [Id(5)]
    public long Lowest { get; init; }

    [Id(6)]
    public uint Highest { get; init; }

    [Id(7)]
    public (int Row, string Shelf) Slot { get; init; }
}

/// <summary>Has a state and takes items with the types that the shop lacks. It fails at each item.</summary>
[ImplicitStreamSubscription("scans")]
internal sealed class ParcelGrain : Grain<ParcelState>, IParcelGrain, IQueueHandler<Scan>
{
    public Task Save(ParcelState state)
    {
        State = state;
        return WriteStateAsync();
    }

    public Task<ParcelState> Read() => Task.FromResult(State);

    public Task HandleAsync(Scan item, StreamId stream) =>
        throw new InvalidOperationException("The scale is broken.", new TimeoutException("The cable is loose."));
}

/// <summary>Two classes that fail at the same items.</summary>
[ImplicitStreamSubscription("labels")]
internal sealed class PrinterGrain : Grain<int>, IGrainWithStringKey, IQueueHandler<string>
{
    public Task HandleAsync(string item, StreamId stream) => throw new InvalidOperationException("There is no paper.");
}

[ImplicitStreamSubscription("labels")]
internal sealed class CustomsGrain : Grain<int>, IGrainWithStringKey, IQueueHandler<string>
{
    public Task HandleAsync(string item, StreamId stream) => throw new InvalidOperationException("There is no paper.");
}
