using Granary.Hosting.Internals;

namespace Granary.Hosting.SharedSilo;

/// <summary>Gives one of Orleans' services its own view of the silos. All others, and the application, keep the true one.</summary>
internal static class OracleReplacement
{
    public static void ReplaceOracle<TOracle>(this IServiceCollection services, OrleansInternal service)
        where TOracle : ISiloStatusOracle
    {
        var original = service.FindIn(services);
        services[services.IndexOf(original)] = ServiceDescriptor.Singleton(original.ServiceType, provider =>
        {
            var replaced = new WithOracle<TOracle>(provider);
            return original.ImplementationFactory is { } create
                ? create(replaced)
                : ActivatorUtilities.CreateInstance(provider, original.ImplementationType!, replaced);
        });
    }

    private sealed class WithOracle<TOracle>(IServiceProvider services) : IServiceProvider
    {
        public object? GetService(Type serviceType) =>
            services.GetService(serviceType == typeof(ISiloStatusOracle) ? typeof(TOracle) : serviceType);
    }
}
