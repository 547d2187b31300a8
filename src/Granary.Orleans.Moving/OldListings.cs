using System.Collections.Concurrent;
using Granary.Orleans.Grains;
using Granary.Orleans.Moving.Listing;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Configuration.Overrides;
using Orleans.Serialization.TypeSystem;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>Chooses how the states of each old grain storage are listed.</summary>
internal sealed class OldListings(
    IServiceCollection registrations,
    GranaryMoveOptions options,
    MovedStorages storages,
    OldProviders old,
    GrainModels classes,
    IServiceProvider services)
{
    private readonly ConcurrentDictionary<string, OldStates?> _known = new();

    /// <summary>The entry of <see cref="GranaryMoveOptions.Abandoned"/> for a database that does not allow the listing.</summary>
    public static string EntryOf(string storage) => $"listing/{storage}";

    /// <summary>Returns null for a provider whose keys are unknown. The result may be unable to list them.</summary>
    public OldStates? Known(StoragePair pair) => _known.GetOrAdd(pair.Name, _ => Create(pair));

    /// <summary>Returns null if the storage cannot be listed.</summary>
    public async Task<OldStates?> Of(StoragePair pair, CancellationToken cancellationToken) =>
        !options.Abandoned.Contains(EntryOf(pair.Name)) && Known(pair) is { } states && await states.CanList(cancellationToken)
            ? states
            : null;

    /// <summary>The storage must be <see cref="Known"/>.</summary>
    public PayloadConverter ConverterOf(StoragePair pair) =>
        new(pair, pair.OldOptions[0].GrainStorageSerializer, services.GetService<IGrainStorageSerializer>());

    private OldStates? Create(StoragePair pair)
    {
        if (pair.Old is GranaryGrainStorage provider)
        {
            return new OldStoreStates(new ListedStorage(pair.Name, [pair.Name], classes), old.Store!, provider);
        }

        var siblings = RegisteredProviders.StorageNamesIn(registrations).Where(name => ClassOf(name) == pair.Old.GetType());
        var storage = new ListedStorage(pair.Name, [.. siblings], classes);
        switch (pair.Old.GetType().FullName, pair.OldOptions)
        {
            case (RedisStates.ProviderClass, [var redis]) when RedisStates.HasKnownKeys(redis):
                return new RedisStates(storage, redis, services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId);
            case (AdoNetStates.ProviderClass, [var sql]) when AdoNetStates.HasDatabase(sql):
                var converter = ConverterOf(pair);
                var serviceId = services.GetProviderClusterOptions(pair.Name).Value.ServiceId;
                var types = services.GetRequiredService<TypeResolver>();
                return new AdoNetStates(storage, sql, serviceId, types, (type, row) => converter.IsReadable(type, row.Payload));
            default:
                return null;
        }
    }

    private Type? ClassOf(string name) => (storages.Find(name)?.Old ?? services.GetKeyedService<IGrainStorage>(name))?.GetType();
}
