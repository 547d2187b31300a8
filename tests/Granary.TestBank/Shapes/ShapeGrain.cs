namespace Granary.TestBank.Shapes;

internal interface IShapeGrain : IGrainWithStringKey
{
    /// <summary>Stores the sample. Returns its description.</summary>
    Task<string> Fill();

    Task<string> Describe();

    /// <summary>Stores the state that the grain has read.</summary>
    Task Rewrite();
}

/// <summary>The base of the grains that each keep one shape of state. The name of the grain type is the name of the shape.</summary>
/// <remarks>A released shape must stay as it is, because the fixtures hold it. Add a new grain class instead.</remarks>
internal abstract class ShapeGrain<TState> : Grain<TState>, IShapeGrain
{
    public async Task<string> Fill()
    {
        State = Sample();
        await WriteStateAsync();
        return await Describe();
    }

    public Task<string> Describe() => Task.FromResult(StateDescription.Of(State, $"{this.GetGrainId().Type}"));

    public Task Rewrite() => WriteStateAsync();

    protected abstract TState Sample();
}
