using Granary.Orleans.Directories;
using Granary.Orleans.Moving.Listing;
using Granary.Orleans.Moving.Phases;
using Granary.Orleans.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.GrainDirectory;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>Finds what is wrong with the configuration of a move. A start refuses what a dry run reports.</summary>
internal sealed class MoveObstacles(
    IServiceCollection registrations,
    GranaryMoveOptions options,
    MovedStorages storages,
    OldProviders old,
    OldListings listings,
    ReminderCopy reminders,
    MoveKeys keys,
    IServiceProvider services)
{
    private const string DefaultName = ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;
    private const string OtherServices = "services";
    private const int MaxNamedServices = 5;

    // Redis' and DynamoDB's.
    private static readonly string[] ExpirySettings = ["EntryExpiry", "TimeToLive"];

    public static void Refuse(IEnumerable<string> obstacles)
    {
        if (string.Join('\n', obstacles) is [_, ..] text)
        {
            throw new OrleansConfigurationException(text);
        }
    }

    /// <summary>For both directions. A move that moves nothing would start every grain empty.</summary>
    public IEnumerable<string> OfProviders()
    {
        var unmoved = options.Storages.Except(storages.All.Select(static storage => storage.Name)).ToList();
        if (unmoved.Count > 0 || storages.AllData is [])
        {
            var what = unmoved.Count > 0 ? $"The grain storage '{unmoved[0]}' has no old provider" : "There is no old provider";
            yield return $"{what} with stored data. Register it before the move, or set {nameof(GranaryMoveOptions.OldStore)}.";
        }

        // Orleans resolves the default storage without its name, so grains would continue to write to such a provider.
        var movesDefault = options.Storages.Count == 0 || options.Storages.Contains(DefaultName);
        var used = services.GetService<IGrainStorage>();
        if (movesDefault && used is not null && used != services.GetKeyedService<IGrainStorage>(DefaultName))
        {
            yield return $"The default storage {used.GetType().Name} has no name. Register it with " +
                $"AddGrainStorage(\"{DefaultName}\", ...).";
        }
    }

    /// <summary>Another serializer might silently omit members, such as the private fields that Orleans' binary format has.</summary>
    public IEnumerable<string> OfSerializers()
    {
        var standard = services.GetService<IGrainStorageSerializer>();
        foreach (var pair in storages.All.Where(pair => pair.Serializer is JsonStateSerializer || pair.Serializer == standard))
        {
            var other = pair.OldOptions.Select(static one => one.GrainStorageSerializer)
                .FirstOrDefault(one => one is not null && one != pair.Serializer && one.GetType() != standard?.GetType());
            if (other is not null)
            {
                yield return $"The old provider '{pair.Name}' uses {other.GetType().Name}, and another serializer might lose parts of " +
                    $"its states. Register it for both providers, with AddKeyedSingleton<IGrainStorageSerializer>(\"{pair.Name}\", ...).";
            }
        }
    }

    /// <summary>For the start that begins a move.</summary>
    public async Task<List<string>> OfCutOver(CancellationToken cancellationToken)
    {
        List<string> obstacles = [.. OfExpiry(), .. OfDirectories()];
        var hasQueues = old.Store is not null && !options.IsRehearsal;
        if (hasQueues && await QueuedItems.Obstacle(old.Store!, keys, options, "the old store", cancellationToken) is { } queued)
        {
            obstacles.Add(queued);
        }

        var own = services.GetRequiredService<IOptions<ClusterOptions>>().Value.ServiceId;
        if (await ServicesIfEmpty(cancellationToken) is [_, ..] others && !others.Contains(own))
        {
            obstacles.Add(
                $"The old providers have nothing of the ServiceId '{own}', but they have states of '{string.Join("', '", others)}'. Set " +
                $"the ServiceId of the old release. If this application has stored nothing, {GranaryMoveOptions.RemedyOf(OtherServices)}.");
        }

        return obstacles;
    }

    // With a mistyped ServiceId, the move would find nothing and succeed.
    private async Task<List<string>> ServicesIfEmpty(CancellationToken cancellationToken)
    {
        List<OldStates> databases = [];
        foreach (var pair in storages.All)
        {
            if (await listings.Of(pair, cancellationToken) is not { } states
                || await states.List(withPayloads: false, cancellationToken).AnyAsync(cancellationToken))
            {
                return [];
            }

            databases.Add(states);
        }

        return options.Abandoned.Contains(OtherServices) || (await reminders.ReadOld(cancellationToken)).Count > 0
            ? []
            : await databases.ToAsyncEnumerable()
                .SelectMany(states => states.Services(cancellationToken))
                .Distinct()
                .Take(MaxNamedServices)
                .ToListAsync(cancellationToken);
    }

    private IEnumerable<string> OfExpiry() =>
        from pair in storages.All
        from setting in ExpirySettings
        where pair.OldOptions.Any(one => one.Property(setting) is TimeSpan)
        select $"The old provider '{pair.Name}' has {setting}, and that expiry would end in Granary. Replace the setting with " +
            $"AddGranaryExpiry, or leave the storage out of {nameof(GranaryMoveOptions)}.{nameof(options.Storages)}.";

    // Orleans trusts the entry of an unknown silo until its own membership table has a higher version than the entry.
    private IEnumerable<string> OfDirectories() =>
        from name in registrations.Where(static one => one.ServiceType == typeof(IGrainDirectory)).Select(static one => one.ServiceKey)
            .OfType<string>().Distinct()
        let directory = services.GetRequiredKeyedService<IGrainDirectory>(name)
        where directory is not GranaryGrainDirectory && !RegisteredProviders.IsVolatile(directory)
        let isDefault = name == GrainDirectoryAttribute.DEFAULT_GRAIN_DIRECTORY
        select $"The grain directory {directory.GetType().Name} may have entries of old silos, whose grains would be unreachable. " +
            $"Replace it with {(isDefault ? "UseGranaryGrainDirectoryAsDefault()" : $"AddGranaryGrainDirectory(\"{name}\")")}.";
}
