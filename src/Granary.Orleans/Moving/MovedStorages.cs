using Microsoft.Extensions.DependencyInjection;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>The grain storage providers that take part in the move.</summary>
internal sealed class MovedStorages(IReadOnlyList<string> names, GranaryMoveOptions options, OldProviders old, IServiceProvider services)
{
    private const string DefaultName = ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME;

    public IReadOnlyList<StoragePair> All => field ??= [.. names.Select(old.Storage).OfType<StoragePair>()];

    /// <summary>Returns null if the provider of that name does not move.</summary>
    public MovingGrainStorage? Moving(string name) => services.GetKeyedService<IGrainStorage>(name) as MovingGrainStorage;

    /// <summary>A move that moves nothing would start every grain empty.</summary>
    public void RequireSome()
    {
        var unmoved = options.Storages.Except(All.Select(static storage => storage.Name)).ToList();
        if (unmoved.Count > 0 || (All.Count == 0 && old.Reminders is null))
        {
            var what = unmoved.Count > 0 ? $"The grain storage '{unmoved[0]}' has no old provider" : "There is no old provider";
            throw new OrleansConfigurationException(
                $"{what} with stored data. Register it before the move, or set {nameof(GranaryMoveOptions.OldStore)}.");
        }

        // Orleans resolves the default storage without its name, so grains would continue to write to such a provider.
        var movesDefault = options.Storages.Count == 0 || options.Storages.Contains(DefaultName);
        var used = services.GetService<IGrainStorage>();
        if (movesDefault && used is not null && used != services.GetKeyedService<IGrainStorage>(DefaultName))
        {
            throw new OrleansConfigurationException(
                $"The default storage {used.GetType().Name} has no name. Register it with AddGrainStorage(\"{DefaultName}\", ...).");
        }
    }
}
