using Granary.Streams.Delivery;
using Granary.Streams.Registry;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Orleans.Streams.Implicit;

/// <summary>Runs an agent for the classes with <see cref="ImplicitGranarySubscriptionAttribute"/>, unless the silo's has them.</summary>
internal sealed class ImplicitSubscriptions(IOptions<ClientBindings> options, IServiceProvider services)
    : IGrainPropertiesProvider, ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private readonly ImplicitBindings _bindings = new(options.Value.IsSameStore ? [] : options.Value.All);
    private RemoteDelivery? _delivery;

    public static void AddTo(IServiceCollection services)
    {
        if (services.Any(static service => service.ServiceType == typeof(ImplicitSubscriptions)))
        {
            return;
        }

        services.AddOptions<ClientBindings>().Configure<IServiceProvider>(static (bindings, provider) =>
            bindings.All = ImplicitBindings.Find(provider, (grainClass, type) => ChangesBinding.Of(grainClass, type, provider)));
        services.AddSingleton<ImplicitSubscriptions>();
        services.AddSingleton<IGrainPropertiesProvider>(static all => all.GetRequiredService<ImplicitSubscriptions>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static all => all.GetRequiredService<ImplicitSubscriptions>());
    }

    public void Populate(Type grainClass, GrainType grainType, Dictionary<string, string> properties) =>
        new DeliveryProperties(_bindings, hasReplica: false, hasExplicit: false).Populate(grainClass, grainType, properties);

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (_bindings.All.Count > 0)
        {
            var store = ActivatorUtilities.CreateInstance<ClientStreamStore>(services);
            _delivery = ActivatorUtilities.CreateInstance<RemoteDelivery>(services, store, _bindings);
            _delivery.Participate(lifecycle);
        }
    }

    public void Dispose() => _delivery?.Dispose();
}
