using Granary.Orleans.Client;

namespace Granary.Hosting.OrleansClients;

/// <summary>The checks that all calls of Orleans clients must pass.</summary>
internal static class OrleansCalls
{
    /// <summary>Returns the failure of a call that must not be served, or null.</summary>
    public static StoreResponse? Rejection(Delivery delivery, IHostApplicationLifetime lifetime) =>
        delivery.IsRepeated ? StoreResponse.Failure(StoreResponse.Repeated)
        : !lifetime.ApplicationStarted.IsCancellationRequested ? StoreResponse.Failure(StoreResponse.Starting)
        : null;
}
