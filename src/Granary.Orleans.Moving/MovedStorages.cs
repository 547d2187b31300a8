using Granary.Orleans.Moving.Phases;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>The grain storage providers that take part in the move.</summary>
internal sealed class MovedStorages(IReadOnlyList<string> names, OldProviders old, IServiceProvider services)
{
    public IReadOnlyList<StoragePair> All => field ??= [.. names.Select(old.Storage).OfType<StoragePair>()];

    /// <summary>Their data, and the reminders if those move too.</summary>
    public IReadOnlyList<MovedData> AllData =>
        field ??= [.. All.Select(static storage => storage.Data), .. old.Reminders is null ? [] : (MovedData[])[MovedData.Reminders]];

    /// <summary>Returns null for the reminders, and for a storage that does not move.</summary>
    public StoragePair? Find(string? name) => All.FirstOrDefault(storage => storage.Name == name);

    /// <summary>Returns null if the provider of that name does not move.</summary>
    public MovingGrainStorage? Moving(string name) => services.GetKeyedService<IGrainStorage>(name) as MovingGrainStorage;

    /// <summary>Returns the class of the old provider.</summary>
    public string? OldTypeOf(MovedData data) => ((object?)Find(data.Storage)?.Old ?? old.Reminders)?.GetType().FullName;
}
