namespace Granary.Orleans.Client;

/// <summary>Calls the grains directly, from a client or a silo of the store's own Orleans cluster.</summary>
internal sealed class CallGrains(IGrainFactory grains) : ICallGrains
{
    public Task<StoreResponse> Call(int key, StoreRequest request, TimeSpan timeout, CancellationToken cancellationToken) =>
        grains.GetGrain<IUnaryCallGrain>(key).Call(request, timeout, new Delivery(), cancellationToken);

    public Task<StoreResponse> Open(Guid key, StoreRequest request, CancellationToken cancellationToken) =>
        grains.GetGrain<IStreamCallGrain>(key).Open(request, new Delivery(), cancellationToken);

    public Task<StoreResponse> Read(Guid key, CancellationToken cancellationToken) =>
        grains.GetGrain<IStreamCallGrain>(key).Read(new Delivery(), cancellationToken);

    public Task Close(Guid key) => grains.GetGrain<IStreamCallGrain>(key).Close();
}
