using Granary.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Granary.Aspire;

/// <summary>Points the client's own health check, which resolves the client without a key, at a keyed client.</summary>
internal static class KeyedHealthCheck
{
    public static void AddKeyedGranary(this IHealthChecksBuilder builder, string name, string serviceKey) =>
        builder.AddGranary(name).Services.Configure<HealthCheckServiceOptions>(options =>
        {
            var registration = options.Registrations.Last(registration => registration.Name == name);
            var create = registration.Factory;
            registration.Factory = services => create(new KeyedClientProvider(services, serviceKey));
        });

    private sealed class KeyedClientProvider(IServiceProvider services, string serviceKey) : IServiceProvider
    {
        public object? GetService(Type serviceType) =>
            serviceType == typeof(IGranaryClient) ? services.GetRequiredKeyedService<IGranaryClient>(serviceKey) : services.GetService(serviceType);
    }
}
