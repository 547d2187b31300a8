using System.Globalization;
using Granary.Orleans;

namespace Granary.Samples.OrleansCluster;

internal interface ICounterGrain : IGrainWithStringKey
{
    Task<Reading> Read();

    Task<Reading> Add(int number);

    Task CountEvery(TimeSpan period);
}

/// <summary>The state of a counter.</summary>
/// <param name="Count">The current count.</param>
/// <param name="Silo">The address of the silo that hosts the grain.</param>
[GenerateSerializer]
internal sealed record Reading([property: Id(0)] int Count, [property: Id(1)] string Silo);

/// <summary>
/// A persistent counter. Through an implicit subscription it also adds every number that is put at <c>add/COUNTER/ANYTHING</c>.
/// </summary>
[ImplicitGranarySubscription("add/")]
internal sealed class CounterGrain([PersistentState("count")] IPersistentState<CounterGrain.Counted> counted, ILocalSiloDetails silo)
    : Grain, ICounterGrain, IGranarySubscriber, IRemindable
{
    public Task<Reading> Read() => Task.FromResult(new Reading(counted.State.Count, silo.SiloAddress.ToString()));

    public async Task<Reading> Add(int number)
    {
        counted.State.Count += number;
        try
        {
            await counted.WriteStateAsync();
        }
        catch
        {
            // The outcome of the write is unknown, so the next activation reads the state again.
            DeactivateOnIdle();
            throw;
        }

        return await Read();
    }

    public Task CountEvery(TimeSpan period) => this.RegisterOrUpdateReminder("count", period, period);

    public async Task OnChangesAsync(GranaryChanges changes)
    {
        // Delivery is at least once, so skip the changes that were already counted.
        var numbers = changes.Events
            .Where(change => !change.IsDeletion && change.Revision > counted.State.ToldUntil)
            .Select(static change => int.TryParse(change.KeyValue.Value.ToString(), CultureInfo.InvariantCulture, out var number) ? number : 0)
            .ToList();
        if (numbers.Count > 0)
        {
            counted.State.ToldUntil = changes.Revision;
            await Add(numbers.Sum());
        }
    }

    public Task ReceiveReminder(string reminderName, TickStatus status) => Add(1);

    [GenerateSerializer]
    internal sealed class Counted
    {
        [Id(0)]
        public int Count { get; set; }

        /// <summary>The revision of the last changes that were counted.</summary>
        [Id(1)]
        public long ToldUntil { get; set; }
    }
}
