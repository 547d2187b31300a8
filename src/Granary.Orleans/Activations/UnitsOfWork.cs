using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using Granary.Orleans.Due;
using Granary.Orleans.Expiry;
using Granary.Orleans.Grains;
using Granary.Orleans.Indexes;
using Granary.Orleans.Internals;
using Granary.Orleans.Queues.Handlers;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Metadata;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Activations;

/// <summary>Gives each activation that can use Granary's storage its <see cref="UnitOfWork"/>. It is thread-safe.</summary>
internal sealed class UnitsOfWork(
    GrainModels models, IEnumerable<StateIndex> indexes, IEnumerable<StateExpiry> expiries, IServiceProvider services,
    ILogger<GranaryOutbox> logger) : IConfigureGrainContextProvider, IConfigureGrainContext, IDeliveryFailures
{
    private readonly ConcurrentDictionary<Type, StateRules> _rules = new();

    // For callers outside a grain's turn. A unit of their own saves each further write a read, as that of a grain does.
    private readonly ConditionalWeakTable<object, UnitOfWork> _ofStateObject = [];

    public GrainModels Models => models;

    public ILogger Logger => logger;

    public TimeProvider Clock { get; } = DueReaders.ClockOf(services);

    public IndexWriter Indexes => field ??= services.GetRequiredService<IndexWriter>();

    /// <summary>The activation whose turn this is, or the silo's client.</summary>
    public IGrainContext Current => Contexts.GrainContext;

    private IGrainContextAccessor Contexts => field ??= services.GetRequiredService<IGrainContextAccessor>();

    public static void AddTo(IServiceCollection services)
    {
        if (services.All(static service => service.ServiceType != typeof(UnitsOfWork)))
        {
            OrleansInternals.Migration.Check(services);
            GrainModels.AddTo(services);
            CallFilter.AddTo(services);
            services.AddSingleton<UnitsOfWork>();
            services.AddSingleton<IConfigureGrainContextProvider>(static silo => silo.GetRequiredService<UnitsOfWork>());
            services.AddSingleton<IDeliveryFailures>(static silo => silo.GetRequiredService<UnitsOfWork>());
        }
    }

    /// <summary>Adds the outbox and the handlers, which run in a grain's unit.</summary>
    public static void AddWithQueuesTo(IServiceCollection services)
    {
        AddTo(services);
        services.TryAddScoped<GranaryOutbox, GrainOutbox>();
        services.TryAddKeyedTransient<IGrainExtension>(typeof(IHandlerExtension), static (activation, _) =>
            new HandlerExtension(activation.GetRequiredService<IGrainContextAccessor>().GrainContext));
    }

    public bool TryGetConfigurator(
        GrainType grainType, GrainProperties properties, [NotNullWhen(true)] out IConfigureGrainContext? configurator)
    {
        // Orleans configures only a stand-in for the activations of a stateless worker. Those never migrate, and get a unit later.
        var placement = properties.Properties.GetValueOrDefault(WellKnownGrainTypeProperties.PlacementStrategy);
        configurator = this;
        return placement != "StatelessWorkerPlacement" && models.Of(grainType)?.NeedsUnitOfWork is true;
    }

    public void Configure(IGrainContext context) => Of(context).Join();

    public void Report(IGrainContext grain, Exception failure) => grain.GetComponent<UnitOfWork>()?.OnFailed(failure);

    /// <inheritdoc cref="Storage.UnitSource"/>
    public UnitOfWork Of(GrainId grain, object? memory, Type stored) =>
        Current is var caller && caller.GrainId == grain && caller is not ISystemTarget ? Of(caller) : Outside(grain, memory, stored);

    public UnitOfWork Of(IGrainContext activation)
    {
        if (activation.GetComponent<UnitOfWork>() is not { } unit)
        {
            activation.SetComponent(unit = new UnitOfWork(this, activation.GrainId, activation, models.Of(activation.GrainId.Type)));
            if (unit.Model?.Handler is { } handler)
            {
                activation.SetComponent(handler);
            }
        }

        return unit;
    }

    /// <summary>Returns a unit that belongs to no activation.</summary>
    public UnitOfWork Outside(GrainId grain, object? memory, Type stored)
    {
        if (memory is not null && _ofStateObject.TryGetValue(memory, out var known) && known.Id == grain)
        {
            return known.Model is null ? known : Bypass(known);
        }

        var unit = new UnitOfWork(this, grain);
        if (memory is not null && RulesOf(stored).Indexes.Length > 0)
        {
            Remember(memory, unit);
        }

        return unit;
    }

    public void Remember(object memory, UnitOfWork unit) => _ofStateObject.AddOrUpdate(memory, unit);

    public StateRules RulesOf(Type stored) => _rules.GetOrAdd(stored, static (stored, self) => self.FindRules(stored), this);

    public IGrainStorage RegisteredStorage(string name) => services.GetRequiredKeyedService<IGrainStorage>(name);

    // A wrapper of the provider has left the grain's scheduler, on which alone the grain's unit can run.
    private UnitOfWork Bypass(UnitOfWork ofGrain)
    {
        if (ofGrain.Txn is not null || ofGrain.Items?.All.Count > 0)
        {
            throw new InvalidOperationException(
                $"The grain storage of {ofGrain.Id} has called Granary's provider outside the grain's turn, so its state would be " +
                "stored without its items. Remove ConfigureAwait(false) and Task.Run from the class that wraps the provider.");
        }

        return new UnitOfWork(this, ofGrain.Id);
    }

    private StateRules FindRules(Type stored) =>
        new([.. indexes.Where(index => index.MayCover(stored))], [.. expiries.Where(expiry => expiry.Index.MayCover(stored))]);
}
