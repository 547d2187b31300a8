using System.Collections.Concurrent;
using System.Reflection;
using Granary.Client;
using Granary.Orleans.Due;
using Granary.Orleans.Indexes;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Storage;

namespace Granary.Orleans.Expiry;

/// <summary>Reads each state whose entry in an expiry's index is due, which clears it. It activates no grain.</summary>
internal sealed class ExpiringStates(
    StateExpiry expiry, IndexKeys indexKeys, IndexEntries entries, StoredStates states, StateContents contents, IServiceProvider services)
    : IDueKeys
{
    private static readonly MethodInfo ReadAs =
        typeof(ExpiringStates).GetMethod(nameof(Read), BindingFlags.NonPublic | BindingFlags.Static)!;

    private readonly ConcurrentDictionary<Type, Func<IGrainStorage, StateAddress, CancellationToken, Task>> _readers = new();

    public string Description => $"expiring states of {expiry.Index.StateType.Name}";

    public Bytes Prefix => expiry.Index.Folder.AllEntries;

    public Task Take(IReadOnlyList<Bytes> keys, CancellationToken cancellationToken) => DueWork.ForEach(keys, async entry =>
    {
        var (value, key) = indexKeys.Parse(expiry.Index, entry);
        if (expiry.Index.IsObsolete(value))
        {
            await entries.Repair(expiry.Index, key, [value], cancellationToken);
            return;
        }

        var address = states.Parse(key) ?? throw new FormatException($"{entry} is not the entry of a state. Delete it.");
        var type = contents.DeclaredTypeOf(address)
            ?? (await address.Storage.Read(key, cancellationToken) is { } stored ? contents.TypeOf(address, stored.Value) : null);
        if (type is not null)
        {
            var read = _readers.GetOrAdd(type, static type =>
                ReadAs.MakeGenericMethod(type).CreateDelegate<Func<IGrainStorage, StateAddress, CancellationToken, Task>>());
            await read(services.GetRequiredKeyedService<IGrainStorage>(address.Storage.Name), address, cancellationToken);
        }
    });

    private static Task Read<T>(IGrainStorage storage, StateAddress address, CancellationToken cancellationToken) =>
        storage.ReadStateAsync(address.StateName, address.Grain, new GrainState<T>(), cancellationToken);
}
