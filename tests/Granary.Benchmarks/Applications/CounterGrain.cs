using Orleans.Runtime;

namespace Granary.Benchmarks.Applications;

internal interface ICounterGrain : IGrainWithIntegerKey
{
    Task<long> Add();

    Task<long> Get();
}

[GenerateSerializer]
internal sealed class Counter
{
    /// <summary>With it, the state has 1 KB as JSON.</summary>
    public const int PayloadBytes = 600;

    [Id(0)]
    public long Count { get; set; }

    [Id(1)]
    public byte[] Bytes { get; set; } = [];
}

internal sealed class CounterGrain([PersistentState("state")] IPersistentState<Counter> state) : Grain, ICounterGrain
{
    public async Task<long> Add()
    {
        state.State.Count++;
        try
        {
            await state.WriteStateAsync();
            return state.State.Count;
        }
        catch
        {
            DeactivateOnIdle();
            throw;
        }
    }

    public Task<long> Get() => Task.FromResult(state.State.Count);
}
