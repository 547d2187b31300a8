using System.Collections.Concurrent;
using System.Reflection;
using Granary.Orleans.Internals;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Grains;

/// <summary>The model of each grain class of this silo. It fails the start for a class that has an error. It is thread-safe.</summary>
internal sealed class GrainModels(
    IOptions<GrainTypeOptions> options, GrainClassMap classes, GrainTypeResolver types, IEnumerable<IStateCoverage> indexes,
    IServiceProvider services) : IConfigurationValidator
{
    private readonly ConcurrentDictionary<GrainType, GrainModel?> _ofType = new();
    private readonly ConcurrentDictionary<string, (StorageKind Kind, string Name)> _storages = new();

    /// <summary>A generic class is here without its arguments.</summary>
    public IReadOnlyList<GrainModel> All => field ??= [.. options.Value.Classes.Select(Of)];

    public ILookup<string, GrainModel> ByStateName => field ??= All
        .SelectMany(static model => model.States.Select(state => (state.Name, Model: model)).Distinct())
        .ToLookup(static one => one.Name, static one => one.Model);

    public IEnumerable<IStateCoverage> Indexes => indexes;

    public bool HasQueues => services.GetService<GranaryScheduler>() is not null;

    public IServiceProvider Services => services;

    public static void AddTo(IServiceCollection services)
    {
        if (services.All(static service => service.ServiceType != typeof(GrainModels)))
        {
            services.AddSingleton<GrainModels>();
            services.AddSingleton<IConfigurationValidator>(static silo => silo.GetRequiredService<GrainModels>());
        }
    }

    public void ValidateConfiguration()
    {
        var errors = All.Where(static model => !model.Class.ContainsGenericParameters).Select(static model => model.Error);
        if (string.Join('\n', errors.Where(static error => error != "")) is { Length: > 0 } message)
        {
            throw new OrleansConfigurationException(message);
        }
    }

    /// <summary>Returns null if this silo lacks the class.</summary>
    public GrainModel? Of(GrainType type) => _ofType.GetOrAdd(type, static (type, self) => self.Describe(type), this);

    /// <summary>Returns none for a grain whose class this silo lacks.</summary>
    public DeclaredState[] StatesOf(GrainId grain)
    {
        var model = Of(grain.Type);
        if (model?.Class.FullName != OrleansInternals.PubSubGrainClass || Type.GetType(OrleansInternals.PubSubStateType) is not { } state)
        {
            return model?.States ?? [];
        }

        // Orleans keeps a stream's subscriptions in a grain storage with its provider's name, if there is one.
        var provider = grain.Key.ToString().Split('/')[0];
        var storage = StorageKindOf(provider) == StorageKind.Missing ? model.States[0].Storage : provider;
        return [model.States[0] with { Storage = storage, Type = state }];
    }

    /// <summary>Returns null if the grain's class does not declare what is stored under those names.</summary>
    public DeclaredState? StateOf(GrainId grain, string storage, string name)
    {
        foreach (var state in StatesOf(grain))
        {
            if (state.Name == name && StoredNameOf(state.Storage) == storage)
            {
                return state;
            }
        }

        return null;
    }

    public bool IsInGranary(string storage) => StorageKindOf(storage) >= StorageKind.Wrapped;

    public StorageKind StorageKindOf(string storage) => ProviderOf(storage).Kind;

    /// <summary>Returns the name in the keys of a storage. A wrapper may be registered with another than Granary's provider.</summary>
    public string StoredNameOf(string storage) => ProviderOf(storage).Name;

    // Returns the names of Granary's providers that a provider is, or has in its fields.
    private static IEnumerable<string> OwnNamesIn(IGrainStorage provider, HashSet<object> seen)
    {
        if (provider is IGranaryStorage own)
        {
            return own.ServedName is { } name ? [name] : [];
        }

        List<string> names = [];
        for (var type = provider.GetType(); type is not null; type = type.BaseType)
        {
            var fields = type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic);
            var inner = fields.Select(field => field.GetValue(provider)).OfType<IGrainStorage>().Where(seen.Add);
            names.AddRange(inner.SelectMany(one => OwnNamesIn(one, seen)));
        }

        return names.Distinct();
    }

    private GrainModel Of(Type grainClass) =>
        _ofType.GetOrAdd(types.GetGrainType(grainClass), type => new GrainModel(grainClass, type, this))!;

    private GrainModel? Describe(GrainType type) =>
        classes.TryGetGrainClass(type, out var grainClass) ? new GrainModel(grainClass, type, this) : null;

    private (StorageKind Kind, string Name) ProviderOf(string storage) =>
        _storages.GetOrAdd(storage, static (storage, self) => self.Inspect(storage), this);

    // The application may have replaced or wrapped a provider. A state that names no storage gets the registration without a key.
    private (StorageKind Kind, string Name) Inspect(string storage)
    {
        var unnamed = storage == ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME ? services.GetService<IGrainStorage>() : null;
        if ((unnamed ?? services.GetKeyedService<IGrainStorage>(storage)) is not { } provider)
        {
            return (StorageKind.Missing, storage);
        }

        if (OwnNamesIn(provider, seen: []).ToList() is not [var name])
        {
            return (StorageKind.Other, storage);
        }

        return (provider is IGranaryStorage ? StorageKind.Granary : StorageKind.Wrapped, name);
    }
}

/// <summary>What a silo has registered under the name of a grain storage, from the least to the most that Granary can guarantee.</summary>
internal enum StorageKind
{
    Missing,
    Other,

    /// <summary>A class that has one of Granary's providers in a field. Only an activation's reads show whether it uses that.</summary>
    Wrapped,
    Granary,
}
