using System.Diagnostics.CodeAnalysis;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.Membership;

/// <summary>Replaces Orleans' connection listeners.</summary>
internal static class SiloListeners
{
    // Their service keys are internal to Orleans. It registers the listener for silos first, and then the gateway's.
    public static void Replace<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] T>(
        IServiceCollection services, bool keepsGateway)
        where T : class, IConnectionListenerFactory
    {
        var listeners = services.Where(static one => one.IsKeyedService && one.ServiceType == typeof(IConnectionListenerFactory));
        if (listeners.ToList() is not [var silos, var gateway])
        {
            throw new InvalidOperationException("Cannot find Orleans' connection listener to replace it; the silo would open a port.");
        }

        // An embedding application's ConfigureEndpoints opens no port.
        services[services.IndexOf(silos)] = ServiceDescriptor.KeyedSingleton<IConnectionListenerFactory, T>(silos.ServiceKey);
        if (!keepsGateway)
        {
            services[services.IndexOf(gateway)] =
                ServiceDescriptor.KeyedSingleton<IConnectionListenerFactory, NoSiloPort>(gateway.ServiceKey);
        }
    }
}
