using Orleans;

namespace Granary.Orleans.Tests;

public interface IToldGrain : IGrainWithStringKey
{
    Task<List<string>> Notes();

    Task Refuse(int times);
}
