using System.Collections.Concurrent;
using Granary.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Storage;

/// <summary>Reads a service's states by their keys, in whichever of its grain storages they are.</summary>
internal sealed class StoredStates(
    IOptions<ClusterOptions> cluster, IOptionsMonitor<GranaryGrainStorageOptions> options, IServiceProvider services)
{
    public const string Suffix = "/state";

    private readonly string _prefix = OrleansKeys.Storage(cluster.Value.ServiceId);
    private readonly ConcurrentDictionary<string, GranaryGrainStorage> _readers = new();

    /// <inheritdoc cref="IMoveStatus.Obstacle"/>
    public ValueTask<string?> MoveObstacle(CancellationToken cancellationToken) =>
        services.GetService<IMoveStatus>()?.Obstacle(cancellationToken) ?? default;

    /// <summary>Returns the prefix of one state of all grains of a type.</summary>
    public string FolderOf(string storage, string stateName, GrainType type) =>
        $"{_prefix}{Uri.EscapeDataString(storage)}/{Uri.EscapeDataString(stateName)}/{type}/";

    public string FolderOf(StateAddress address) => FolderOf(address.Storage.Name, address.StateName, address.Grain.Type);

    public KeyRange ChunksOf(string storage) => StateChunks.AllKeys(ReaderOf(storage).Prefix);

    /// <summary>Returns null for a key under the service's storage prefix that is not that of a state.</summary>
    public StateAddress? Parse(Bytes key)
    {
        var text = key.ToString().AsSpan(_prefix.Length);
        Span<Range> parts = stackalloc Range[4];
        if (!text.EndsWith(Suffix, StringComparison.Ordinal) || text[..^Suffix.Length].Split(parts, '/') < parts.Length)
        {
            return null;
        }

        text = text[..^Suffix.Length];
        var grain = GrainId.Create(GrainType.Create($"{text[parts[2]]}"), IdSpan.Create($"{text[parts[3]]}"));
        return new StateAddress(ReaderOf(Uri.UnescapeDataString(text[parts[0]])), Uri.UnescapeDataString(text[parts[1]]), grain);
    }

    // The registered provider may be wrapped by the application, or by a move.
    private GranaryGrainStorage ReaderOf(string name) => _readers.GetOrAdd(name, static (name, self) => self.CreateReader(name), this);

    private GranaryGrainStorage CreateReader(string name) =>
        ActivatorUtilities.CreateInstance<GranaryGrainStorage>(services, name, options.Get(name));
}

internal sealed record StateAddress(GranaryGrainStorage Storage, string StateName, GrainId Grain)
{
    /// <summary>Deserializes this state. A serializer's error does not say which one has failed.</summary>
    /// <exception cref="InvalidOperationException">The state cannot be read.</exception>
    public T Describing<T>(Func<T> deserialize)
    {
        try
        {
            return deserialize();
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            var key = Storage.KeyOf(StateName, Grain);
            throw new InvalidOperationException($"The state of {Grain}, in the key {key}, cannot be read: {exception.Message}", exception);
        }
    }
}
