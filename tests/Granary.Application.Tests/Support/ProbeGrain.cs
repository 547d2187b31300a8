using Granary.Client;

namespace Granary.Application.Tests.Support;

internal interface IProbeGrain : IGrainWithStringKey
{
    /// <summary>Puts <c>waiting</c>, and continues once the silo stops. It then takes a lock, and puts <c>finished</c>.</summary>
    Task OutlastStop();

    [ResponseTimeout("00:10:00")]
    Task TakeLock(CancellationToken cancellationToken);
}

internal sealed class ProbeGrain(IGranaryClient store, ISiloStatusOracle silo) : Grain, IProbeGrain
{
    public Task TakeLock(CancellationToken cancellationToken) => store.LockAsync("lock", cancellationToken: cancellationToken);

    public async Task OutlastStop()
    {
        await store.PutAsync("waiting", "");
        await Eventually.Holds("the silo stops", () => Task.FromResult(silo.CurrentStatus.IsTerminating()), Generous, default);
        await using var held = await store.LockAsync("lock");
        await store.PutAsync("finished", "");
    }
}
