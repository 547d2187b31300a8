using System.Collections.Concurrent;
using System.Text;
using System.Text.RegularExpressions;
using Granary.Client;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Indexes;

/// <summary>Decides which stored states have an index's type, which their keys do not say. It is thread-safe.</summary>
/// <remarks>One state of all grains of a type has one state type. The grain class declares it, or else the stored JSON names it.</remarks>
internal sealed partial class StateTypes(DeclaredStates declared, StoredStates states, ILogger<IndexPass> logger)
{
    private const int HeadBytes = 2048;

    private readonly ConcurrentDictionary<(Type, string), bool> _folders = new();

    public async ValueTask<bool> HasType(StateIndex index, Bytes key, StateAddress address, CancellationToken cancellationToken)
    {
        var folder = (index.StateType, states.FolderOf(address));
        if (_folders.TryGetValue(folder, out var known))
        {
            return known;
        }

        var ofClass = declared.Of(address.Grain);
        if (Array.Find(ofClass, one => one.Storage == address.Storage.Name && one.Name == address.StateName) is { } state)
        {
            return _folders[folder] = state.Type == index.StateType;
        }

        // A state that has just been cleared says nothing about the others.
        if (await address.Storage.Read(key, cancellationToken) is not { } stored)
        {
            return true;
        }

        if (TypeNameIn(stored.Value.Span) is not { } name)
        {
            LogUnknown(logger, index, folder.Item2);
            return _folders[folder] = false;
        }

        return _folders[folder] = name == TypeNameIn(index.SerializeNew(address.Storage));
    }

    [LoggerMessage(
        4,
        LogLevel.Warning,
        "The build of the {Index} leaves out the states under {Prefix}, because no grain class of this silo declares their type.")]
    private static partial void LogUnknown(ILogger logger, StateIndex index, string prefix);

    [GeneratedRegex("""^\{("\$id":"1",)?"\$type":"(?<name>[^"]*)""")]
    private static partial Regex TypeProperty();

    private static string? TypeNameIn(ReadOnlySpan<byte> state) =>
        TypeProperty().Match(Encoding.UTF8.GetString(state[..Math.Min(state.Length, HeadBytes)])) is { Success: true } match
            ? match.Groups["name"].Value
            : null;
}
