namespace Granary.Hosting.Startup;

/// <summary>Wraps registered services. The container still creates the original, under a private key, and disposes of it.</summary>
internal static class ServiceDecoration
{
    /// <summary>Returns the registration that the container will use for a service; null if there is none.</summary>
    public static ServiceDescriptor? Effective<T>(this IEnumerable<ServiceDescriptor> services) =>
        services.LastOrDefault(static service => service.ServiceType == typeof(T) && !service.IsKeyedService);

    public static void Decorate<T>(this IServiceCollection services, Func<T, IServiceProvider, T> wrap)
        where T : class => services.Decorate(services.Effective<T>()!, wrap);

    /// <summary>Wraps one registration, which keeps its position among those of its type.</summary>
    public static void Decorate<T>(this IServiceCollection services, ServiceDescriptor original, Func<T, IServiceProvider, T> wrap)
        where T : class
    {
        var key = new object();
        services.Add(original switch
        {
            { ImplementationInstance: { } instance } => new(typeof(T), key, instance),
            { ImplementationFactory: { } create } => new(typeof(T), key, (provider, _) => create(provider), original.Lifetime),
            _ => new ServiceDescriptor(typeof(T), key, original.ImplementationType!, original.Lifetime),
        });
        services[services.IndexOf(original)] =
            new ServiceDescriptor(typeof(T), provider => wrap(provider.GetRequiredKeyedService<T>(key), provider), original.Lifetime);
    }
}
