namespace Granary.Samples.AspireService;

internal interface ICounterGrain : IGrainWithStringKey
{
    Task<int> Increment();
}

/// <summary>A counter whose state is in the default grain storage.</summary>
internal sealed class CounterGrain([PersistentState("count")] IPersistentState<int> count) : Grain, ICounterGrain
{
    public async Task<int> Increment()
    {
        count.State++;
        try
        {
            await count.WriteStateAsync();
        }
        catch
        {
            // The outcome of the write is unknown, so the next activation reads the state again.
            DeactivateOnIdle();
            throw;
        }

        return count.State;
    }
}
