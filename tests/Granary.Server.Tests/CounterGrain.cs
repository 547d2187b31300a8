namespace Granary.Server.Tests;

/// <summary>A grain of a program that embeds the server. Orleans finds its class, but the store's silo must not run it.</summary>
internal sealed class CounterGrain : Grain, ICounterGrain
{
    private long _count;

    public Task<long> Next() => Task.FromResult(++_count);
}
