namespace Granary.Samples.Shop;

internal abstract class SavingGrain<TState> : Grain<TState>
{
    protected async Task Save()
    {
        try
        {
            await WriteStateAsync();
        }
        catch
        {
            // The outcome of the write is unknown, so the next activation reads the state again.
            DeactivateOnIdle();
            throw;
        }
    }
}
