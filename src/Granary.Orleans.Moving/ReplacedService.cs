using Microsoft.Extensions.DependencyInjection;

namespace Granary.Orleans.Moving;

/// <summary>Keeps a registration available after another one has taken its place. The container still creates and disposes it.</summary>
internal static class ReplacedService<T>
    where T : class
{
    /// <summary>The registration that the container would use.</summary>
    public static ServiceDescriptor? Current(IServiceCollection services, string? name) =>
        services.LastOrDefault(service => service.ServiceType == typeof(T) && Equals(service.ServiceKey, name));

    /// <summary>Removes the current registration, if there is one, and keeps it for <see cref="Find"/>.</summary>
    public static void Detach(IServiceCollection services, string? name)
    {
        if (Current(services, name) is not { } old)
        {
            return;
        }

        services.Remove(old);
        var instance = old.IsKeyedService ? old.KeyedImplementationInstance : old.ImplementationInstance;
        services.Add(instance is null
            ? ServiceDescriptor.KeyedSingleton(new Key(name), (provider, _) => Create(old, provider))
            : ServiceDescriptor.KeyedSingleton(new Key(name), instance));
    }

    public static T? Find(IServiceProvider services, string? name) => (T?)services.GetKeyedService<object>(new Key(name));

    private static object Create(ServiceDescriptor old, IServiceProvider services) => old switch
    {
        { IsKeyedService: true, KeyedImplementationFactory: { } create } => create(services, old.ServiceKey),
        { IsKeyedService: true } => ActivatorUtilities.CreateInstance(services, old.KeyedImplementationType!),
        { ImplementationFactory: { } create } => create(services),
        _ => ActivatorUtilities.CreateInstance(services, old.ImplementationType!),
    };

    private sealed record Key(string? Name);
}
