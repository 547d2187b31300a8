namespace Granary.Hosting.Applications;

/// <summary>Finds internal services of Orleans by name. The package's range of Orleans versions depends on these.</summary>
internal static class OrleansInternals
{
    /// <summary>Creates activations, but only if its oracle reports the silo as active.</summary>
    public const string Catalog = "Orleans.Runtime.Catalog";

    /// <summary>Enumerates the silo's activations.</summary>
    public const string ActivationDirectory = "Orleans.Runtime.ActivationDirectory";

    /// <summary>Divides reminders, grain services and stream queues among the silos that its oracle announces.</summary>
    public const string Ring = "Orleans.Runtime.ConsistentRing.IConsistentRingProvider";

    /// <summary>Starts and stops the silo.</summary>
    public const string HostedService = "Orleans.Hosting.SiloHostedService";

    public static ServiceDescriptor Find(IServiceCollection services, string name) =>
        services.LastOrDefault(service => (service.ImplementationType ?? service.ServiceType).FullName == name) ?? throw Missing(name);

    /// <summary>Gives one service its own view of the silos. All others, and the application, keep the true one.</summary>
    public static void ReplaceOracle<TOracle>(IServiceCollection services, string name)
        where TOracle : ISiloStatusOracle
    {
        var original = Find(services, name);
        services[services.IndexOf(original)] = ServiceDescriptor.Singleton(original.ServiceType, provider =>
        {
            var replaced = new WithOracle<TOracle>(provider);
            return original.ImplementationFactory is { } create
                ? create(replaced)
                : ActivatorUtilities.CreateInstance(provider, original.ImplementationType!, replaced);
        });
    }

    public static InvalidOperationException Missing(string part) => new(
        $"Granary cannot find {part} in this version of Orleans. Use the version that Granary.Server requires.");

    private sealed class WithOracle<TOracle>(IServiceProvider services) : IServiceProvider
    {
        public object? GetService(Type serviceType) =>
            services.GetService(serviceType == typeof(ISiloStatusOracle) ? typeof(TOracle) : serviceType);
    }
}
