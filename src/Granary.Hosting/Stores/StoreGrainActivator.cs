using System.Diagnostics.CodeAnalysis;
using Granary.Grains.Stores;
using Orleans.Metadata;

namespace Granary.Hosting.Stores;

/// <summary>Creates the grains of one class with the services of their store.</summary>
/// <remarks>It never falls back to the silo's container, which has the default store's services.</remarks>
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
        return _create(new GrainServices(store, context), arguments: null);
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

    private sealed class GrainServices(IServiceProvider store, IGrainContext context) : IServiceProvider
    {
        public object? GetService(Type serviceType) => serviceType == typeof(IGrainContext) ? context : store.GetService(serviceType);
    }
}
