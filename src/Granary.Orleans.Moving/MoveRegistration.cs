using Granary.Grains.Serialization;
using Granary.Orleans.Registration;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>Puts the providers that serve during a move in place of those that the application has registered.</summary>
internal static class MoveRegistration
{
    public static void AddMoveIn(ISiloBuilder silo, GranaryMoveOptions options)
    {
        var services = silo.Services;
        var names = Detach(silo, options);
        foreach (var name in names)
        {
            services.AddKeyedSingleton(name, (provider, _) => CreateMoving(name, provider));
        }

        silo.UseGranaryClustering();
        if (services.Any(static service => service.ServiceType == typeof(IReminderService)))
        {
            silo.UseGranaryReminderService();
        }

        services.AddSingleton<OldStoreUsage>().AddSingleton<IMoveStatus, MoveStatus>();
        services.AddSingleton(static provider => new GranaryMove(provider));
        services.AddSingleton<MoveInStart>().AddSingleton<OldSiloMonitor>();
        services.AddHealthChecks().AddCheck<OldSiloMonitor>(OldSiloMonitor.Name);
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider => provider.GetRequiredService<MoveInStart>());
        RefuseLaterProviders(services, names);
    }

    public static void AddMoveBack(ISiloBuilder silo, GranaryMoveOptions options)
    {
        var services = silo.Services;
        var hasReminders = ReplacedService<IReminderTable>.Current(services, name: null) is not null;
        var names = Detach(silo, options);
        foreach (var name in names)
        {
            services.AddKeyedSingleton(
                name, (provider, _) => Old(provider).Storage(name)?.Old ?? Registered<IGrainStorage>(provider, name));
        }

        // Granary's clustering uses the silo's one client in several places, so it cannot be switched to an old store.
        services.AddSingleton(static provider => Registered<IMembershipTable>(provider, name: null));
        if (hasReminders)
        {
            services.AddSingleton(static provider => Old(provider).Reminders ?? Registered<IReminderTable>(provider, name: null));
        }

        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, MoveBackStart>();
        RefuseLaterProviders(services, names);
    }

    // Returns the names of the grain storage providers that may have to move.
    private static List<string> Detach(ISiloBuilder silo, GranaryMoveOptions options)
    {
        var services = silo.Services;
        if (services.Any(static service => service.ServiceType == typeof(GranaryMoveOptions)))
        {
            throw new InvalidOperationException("A silo can have only one move. Call MoveToGranary() or MoveBackFromGranary(), once.");
        }

        var moved = RegisteredProviders.StorageNamesIn(services)
            .Where(name => options.Storages.Count == 0 || options.Storages.Contains(name))
            .ToList();
        foreach (var name in moved)
        {
            ReplacedService<IGrainStorage>.Detach(services, name);
            GranaryStorageServices.AddTo(services, name, configure: null);
        }

        ReplacedService<IReminderTable>.Detach(services, name: null);
        ReplacedService<IMembershipTable>.Detach(services, name: null);
        ProtobufCodec.AddTo(services.AllowClientExceptions()).TryAddSingleton<StoreFaultLog>();
        services.AddSingleton(options);
        PlainStart.AddTo(services.AddSingleton<OwnMoveCheck>());
        services.AddSingleton(provider => new OldProviders(options, services, provider));
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<MoveObstacles>(provider, services));
        services.AddSingleton(provider => ActivatorUtilities.CreateInstance<OldListings>(provider, services));
        services.AddSingleton<ServingSilos>().AddSingleton<ReminderCopy>().AddSingleton<OldStoreChanges>();
        GrainStates.AddTo(services);
        services.AddSingleton(provider => new MovedStorages(moved, Old(provider), provider));
        return moved;
    }

    private static IGrainStorage CreateMoving(string name, IServiceProvider services) => Old(services).Storage(name) is { } storages
        ? ActivatorUtilities.CreateInstance<MovingGrainStorage>(services, storages)
        : Registered<IGrainStorage>(services, name);

    // A later provider would replace that of the move, and the grains would silently use it.
    private static void RefuseLaterProviders(IServiceCollection services, List<string> names)
    {
        var expected = Current();
        services.AddOptions<ClusterOptions>().Validate(
            _ => Current().SequenceEqual(expected),
            "A provider is registered after MoveToGranary() or MoveBackFromGranary(). Make that call the last one.");

        List<ServiceDescriptor?> Current() =>
        [
            .. names.Select(name => ReplacedService<IGrainStorage>.Current(services, name)),
            ReplacedService<IReminderTable>.Current(services, name: null),
            ReplacedService<IMembershipTable>.Current(services, name: null),
        ];
    }

    private static OldProviders Old(IServiceProvider services) => services.GetRequiredService<OldProviders>();

    private static T Registered<T>(IServiceProvider services, string? name)
        where T : class => ReplacedService<T>.Find(services, name) ?? throw new OrleansConfigurationException(
            $"The silo has no {typeof(T).Name}. Register its provider before the move.");
}
