using System.Collections.Concurrent;
using System.Text;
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
    private Folder? _lastFolder;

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
        if (!key.Span.EndsWith("/state"u8))
        {
            return null;
        }

        // The states of a query or a pass are mostly in one folder.
        var folder = _lastFolder is { } last && key.Span.StartsWith(last.Prefix) ? last : _lastFolder = ParseFolder(key.Span);
        if (folder is null || key.Length < folder.Prefix.Length + Suffix.Length)
        {
            return null;
        }

        var grainKey = key.Span[folder.Prefix.Length..^Suffix.Length];
        var grain = GrainId.Create(folder.Type, grainKey.IsEmpty ? IdSpan.Create("") : new IdSpan(grainKey.ToArray()));
        return new StateAddress(folder.Storage, folder.StateName, grain);
    }

    private Folder? ParseFolder(ReadOnlySpan<byte> key)
    {
        var length = Encoding.UTF8.GetByteCount(_prefix);
        var parts = new string[3];
        for (var i = 0; i < parts.Length; i++)
        {
            if (key[length..].IndexOf((byte)'/') is not (>= 0 and var end))
            {
                return null;
            }

            parts[i] = Encoding.UTF8.GetString(key.Slice(length, end));
            length += end + 1;
        }

        var storage = ReaderOf(Uri.UnescapeDataString(parts[0]));
        return new Folder(key[..length].ToArray(), storage, Uri.UnescapeDataString(parts[1]), GrainType.Create(parts[2]));
    }

    // The registered provider may be wrapped by the application, or by a move.
    private GranaryGrainStorage ReaderOf(string name) => _readers.GetOrAdd(name, static (name, self) => self.CreateReader(name), this);

    private GranaryGrainStorage CreateReader(string name) =>
        ActivatorUtilities.CreateInstance<GranaryGrainStorage>(services, name, options.Get(name));

    private sealed record Folder(byte[] Prefix, GranaryGrainStorage Storage, string StateName, GrainType Type);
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
