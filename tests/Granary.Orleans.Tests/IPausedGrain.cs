using Orleans;

namespace Granary.Orleans.Tests;

/// <summary>Waits until it is resumed.</summary>
public interface IPausedGrain : IGrainWithStringKey
{
    Task Wait();

    Task Resume();
}
