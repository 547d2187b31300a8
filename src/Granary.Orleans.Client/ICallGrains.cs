namespace Granary.Orleans.Client;

/// <summary>Reaches the <see cref="IUnaryCallGrain"/> or the <see cref="IStreamCallGrain"/> with a key.</summary>
internal interface ICallGrains
{
    /// <inheritdoc cref="IUnaryCallGrain.Call"/>
    Task<StoreResponse> Call(int key, StoreRequest request, TimeSpan timeout, CancellationToken cancellationToken);

    /// <inheritdoc cref="IStreamCallGrain.Open"/>
    Task<StoreResponse> Open(Guid key, StoreRequest request, CancellationToken cancellationToken);

    /// <inheritdoc cref="IStreamCallGrain.Read"/>
    Task<StoreResponse> Read(Guid key, CancellationToken cancellationToken);

    /// <inheritdoc cref="IStreamCallGrain.Close"/>
    Task Close(Guid key);
}
