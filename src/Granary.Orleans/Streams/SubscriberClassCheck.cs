using System.Reflection;
using Granary.Streams.Registry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Runtime;
using Orleans.Serialization.Configuration;

namespace Granary.Orleans.Streams;

/// <summary>Fails the start of a silo that has a class whose implicit subscription would receive nothing.</summary>
internal sealed class SubscriberClassCheck(IServiceProvider services) : IConfigurationValidator
{
    public static void AddTo(IServiceCollection services) =>
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IConfigurationValidator, SubscriberClassCheck>());

    /// <summary>Orleans ignores a class that has no grain interface, whatever the provider of its stream is.</summary>
    /// <exception cref="OrleansConfigurationException">One of the types is such a subscriber.</exception>
    public static void RequireGrainInterfaces(IEnumerable<Type> types)
    {
        var subscribers = types.Where(static type => !type.IsAbstract && type.IsDefined(typeof(ImplicitStreamSubscriptionAttribute), true));
        var isGrain = subscribers.ToLookup(static type => type.IsAssignableTo(typeof(IGrain)));
        var ignored = isGrain[false].Where(type => !isGrain[true].Any(grain => DerivesFrom(grain, type))).ToList();
        if (ignored.Count > 0)
        {
            throw new OrleansConfigurationException(
                $"Orleans ignores the [ImplicitStreamSubscription] of {string.Join(", ", ignored)}, so its events would be lost. "
                + "Give the class a key interface, such as IGrainWithStringKey, or make it abstract if it is only a base class.");
        }
    }

    public void ValidateConfiguration()
    {
        RequireGrainInterfaces(GrainAssemblies().SelectMany(LoadableTypes));
        if (services.GetService<DeliveryChoice>() is null && ImplicitBindings.OfSilo(services).All is [var binding, ..])
        {
            throw new OrleansConfigurationException(
                $"The grain type {binding.Type} subscribes to '{binding.Namespace}', but this silo delivers no changes of keys. "
                + "Call AddGranaryDurableSubscriptions() on the silo builder.");
        }
    }

    private static bool DerivesFrom(Type type, Type definition) => type.BaseType is { } parent
        && ((parent.IsGenericType ? parent.GetGenericTypeDefinition() : parent) == definition || DerivesFrom(parent, definition));

    private static IEnumerable<Type> LoadableTypes(Assembly assembly)
    {
        try
        {
            return assembly.GetTypes();
        }
        catch (ReflectionTypeLoadException partial)
        {
            return partial.Types.OfType<Type>();
        }
    }

    // Orleans generates a manifest for each, even if it has found no grain there.
    private IEnumerable<Assembly> GrainAssemblies()
    {
        var streaming = typeof(ImplicitStreamSubscriptionAttribute).Assembly.GetName().Name;
        return services.GetServices<IConfigureOptions<TypeManifestOptions>>()
            .Select(static manifest => manifest.GetType().Assembly)
            .Distinct()
            .Where(assembly => Array.Exists(assembly.GetReferencedAssemblies(), reference => reference.Name == streaming));
    }
}
