using Google.Protobuf.WellKnownTypes;
using Granary.Client;
using Orleans.Streams;

namespace Granary.Application.Tests.Support;

internal interface IProbeGrain : IGrainWithStringKey
{
    /// <summary>Changes a <see cref="StringValue"/>, which must be a copy.</summary>
    Task Overwrite(object message);

    /// <summary>Subscribes to its own stream of the provider "prices", and puts <c>prices/GRAIN</c> for each item.</summary>
    Task SubscribeToPrices();

    /// <summary>Puts <c>waiting</c>, and continues once the silo stops. It then takes a lock, and puts <c>finished</c>.</summary>
    Task OutlastStop();

    [ResponseTimeout("00:10:00")]
    Task TakeLock(CancellationToken cancellationToken);
}

internal sealed class ProbeGrain(IGranaryClient store, ISiloStatusOracle silo) : Grain, IProbeGrain
{
    public Task Overwrite(object message)
    {
        ((StringValue)message).Value = "overwritten";
        return Task.CompletedTask;
    }

    public Task SubscribeToPrices() => this.GetStreamProvider("prices").GetStream<int>(this.GetPrimaryKeyString())
        .SubscribeAsync((int _, StreamSequenceToken? _) => store.PutAsync($"prices/{this.GetPrimaryKeyString()}", ""));

    public Task TakeLock(CancellationToken cancellationToken) => store.LockAsync("lock", cancellationToken: cancellationToken);

    public async Task OutlastStop()
    {
        await store.PutAsync("waiting", "");
        await Eventually.Holds("the silo stops", () => Task.FromResult(silo.CurrentStatus.IsTerminating()), Generous, default);
        await using var held = await store.LockAsync("lock");
        await store.PutAsync("finished", "");
    }
}
