using System.Diagnostics.CodeAnalysis;
using Granary.Grains.Stores;
using Orleans.Metadata;

namespace Granary.Hosting.Stores;

/// <summary>Creates the grains of one class with the services of their store. The silo supplies the rest, such as the context.</summary>
internal sealed class StoreGrainActivator(
    [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] Type grainClass,
    GrainTypeResolver types,
    IServiceProvider defaultStore,
    StoreActivations named) : IConfigureGrainTypeComponents, IGrainActivator
{
    private ObjectFactory _create = null!;

    [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)]
    public Type GrainClass { get; } = grainClass;

    public void Configure(GrainType grainType, GrainProperties properties, GrainTypeSharedContext shared)
    {
        if (grainType == types.GetGrainType(GrainClass))
        {
            _create = ActivatorUtilities.CreateFactory(GrainClass, Type.EmptyTypes);
            shared.SetComponent<IGrainActivator>(this);
        }
    }

    public object CreateInstance(IGrainContext context)
    {
        var store = StoreOf(context) is not 0 and var id ? named.Add(id, context) : defaultStore;
        return _create(new GrainServices(store, context.ActivationServices), arguments: null);
    }

    public async ValueTask DisposeInstance(IGrainContext context, object instance)
    {
        named.Remove(StoreOf(context), context);
        if (instance is IAsyncDisposable asynchronous)
        {
            await asynchronous.DisposeAsync();
        }
        else if (instance is IDisposable disposable)
        {
            disposable.Dispose();
        }
    }

    private static ulong StoreOf(IGrainContext context) => StoreGrainKey.Store(context.GrainId.Key.ToString());

    private sealed class GrainServices(IServiceProvider store, IServiceProvider activation) : IServiceProvider
    {
        public object? GetService(Type serviceType) => store.GetService(serviceType) ?? activation.GetService(serviceType);
    }
}
