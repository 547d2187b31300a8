namespace Granary.Orleans.Client;

/// <summary>Serves unary calls on the silo of the client's gateway. Orleans chooses the gateway by the key, which has no other meaning.</summary>
[Alias("granary.unary")]
internal interface IUnaryCallGrain : IGrainWithIntegerKey
{
    /// <summary>Makes a call. Client and server both enforce its timeout, so Orleans' own is as long as possible.</summary>
    /// <remarks>Orleans sends a message's time to live as 32-bit milliseconds. With 25 days, every message would arrive expired.</remarks>
    [Alias("call"), ResponseTimeout("24.00:00:00")]
    Task<StoreResponse> Call(StoreRequest request, TimeSpan timeout, Delivery delivery, CancellationToken cancellationToken);
}
