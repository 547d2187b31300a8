using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Text;
using System.Text.RegularExpressions;
using Granary.Client;
using Granary.Orleans.Grains;
using Granary.Orleans.Models;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Serialization.TypeSystem;

namespace Granary.Orleans.Indexes;

/// <summary>Reads stored states whose type their keys do not say, and finds their values. It is thread-safe.</summary>
/// <remarks>The grain class declares a state's type, in this silo or in another's record. Otherwise the stored JSON names it.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle.")]
internal sealed partial class StateContents(
    GrainModels models, RecordedStates recorded, StoredStates states, TypeResolver resolver, ILogger<StateContents> logger)
{
    private const int HeadBytes = 2048;

    private static readonly MethodInfo DeserializeAs =
        typeof(StateContents).GetMethod(nameof(Read), BindingFlags.NonPublic | BindingFlags.Static)!;

    private readonly ConcurrentDictionary<string, Type?> _named = new();
    private readonly ConcurrentDictionary<Type, Func<GranaryGrainStorage, KeyValue, object?>> _readers = new();
    private readonly ConcurrentDictionary<string, bool> _unknownFolders = new();

    // A state in chunks can have many megabytes.
    private readonly SemaphoreSlim _largeReads = new(2);

    /// <summary>Returns the name of the type in the JSON of Orleans' default serializer, or null.</summary>
    public static string? TypeNameIn(ReadOnlySpan<byte> state) =>
        TypeProperty().Match(Encoding.UTF8.GetString(state[..Math.Min(state.Length, HeadBytes)])) is { Success: true } match
            ? match.Groups["name"].Value
            : null;

    /// <summary>Returns the type that the grain's class declares for a state, or null.</summary>
    public Type? DeclaredTypeOf(StateAddress address) =>
        models.StateOf(address.Grain, address.Storage.Name, address.StateName)?.Type ?? recorded.TypeOf(address);

    /// <summary>Returns null if the type is unknown, or if only the state's chunks can tell.</summary>
    public Type? TypeOf(StateAddress address, Bytes value) => DeclaredTypeOf(address)
        ?? (TypeNameIn(value.Span) is { } name ? _named.GetOrAdd(name, Resolve) : null);

    /// <summary>Reads the key-value of an index's entry, with the content of its chunks. Returns null if it is not covered.</summary>
    /// <exception cref="InvalidOperationException">The state cannot be read.</exception>
    public object? Deserialize(StateIndex index, StateAddress address, KeyValue? stored) =>
        Deserialize([index], address, stored, assumed: index.StateType);

    /// <summary>Returns each index's values of a key-value that was read at a revision, or for 0 at the current one.</summary>
    /// <exception cref="CompactedException">The state is in chunks, and that revision is gone.</exception>
    public async Task<StateValues[]> ValuesOf(
        StateIndex[] indexes, StateAddress address, KeyValue? stored, long revision, CancellationToken cancellationToken)
    {
        if (DeclaredTypeOf(address) is null)
        {
            await recorded.Learn(address, cancellationToken);
        }

        if (stored is not { Value.IsEmpty: true })
        {
            return ValuesOf(indexes, address, stored);
        }

        await _largeReads.WaitAsync(cancellationToken);
        try
        {
            return ValuesOf(indexes, address, await address.Storage.ReadAt(stored.Key, revision, cancellationToken));
        }
        catch (Exception exception) when (exception is InvalidOperationException or FormatException)
        {
            return Unreadable(indexes, stored, $"The state of {address.Grain} cannot be read: {exception.Message}");
        }
        finally
        {
            _largeReads.Release();
        }
    }

    [LoggerMessage(4, LogLevel.Warning, "Indexes leave out the states under {Prefix}, whose type no grain class of this silo declares.")]
    private static partial void LogUnknown(ILogger logger, string prefix);

    [GeneratedRegex("""^\s*\{\s*("\$id":\s*"1",\s*)?"\$type":\s*"(?<name>[^"]*)""")]
    private static partial Regex TypeProperty();

    private static object? Read<T>(GranaryGrainStorage storage, KeyValue stored) => storage.Deserialize<T>(stored.Value);

    private static StateValues[] Unreadable(StateIndex[] indexes, KeyValue stored, string error) =>
        Array.ConvertAll(indexes, _ => new StateValues(stored.ModRevision, []) { Error = error, IsUnreadable = true });

    private Type? Resolve(string name) => resolver.TryResolveType(name, out var type) ? type : null;

    private StateValues[] ValuesOf(StateIndex[] indexes, StateAddress address, KeyValue? stored)
    {
        object? state;
        try
        {
            state = Deserialize(indexes, address, stored, assumed: null);
        }
        catch (InvalidOperationException exception)
        {
            return Unreadable(indexes, stored!, exception.Message);
        }

        return Array.ConvertAll(indexes, index =>
        {
            try
            {
                return new StateValues(stored?.ModRevision ?? 0, index.ValuesOf(state)) { Bytes = stored?.Value.Length ?? 0 };
            }
            catch (ArgumentException exception)
            {
                return new StateValues(stored!.ModRevision, []) { Error = exception.Message };
            }
        });
    }

    private object? Deserialize(StateIndex[] indexes, StateAddress address, KeyValue? stored, Type? assumed)
    {
        if (stored is null)
        {
            return null;
        }

        var known = TypeOf(address, stored.Value);
        if (known is null && Array.Exists(indexes, index => recorded.IsOf(address, index.StateType)))
        {
            throw new InvalidOperationException($"This silo lacks the type of the state of {address.Grain}. Reference its assembly.");
        }

        if ((known ?? assumed) is not { } type)
        {
            if (TypeNameIn(stored.Value.Span) is null && states.FolderOf(address) is var folder && _unknownFolders.TryAdd(folder, true))
            {
                LogUnknown(logger, folder);
            }

            return null;
        }

        var read = _readers.GetOrAdd(
            type, static type => DeserializeAs.MakeGenericMethod(type).CreateDelegate<Func<GranaryGrainStorage, KeyValue, object?>>());
        return Array.Exists(indexes, index => index.MayCover(type)) ? address.Describing(() => read(address.Storage, stored)) : null;
    }
}

/// <summary>What one version of a state has for one index.</summary>
/// <param name="ModRevision">0 if the state does not exist.</param>
/// <param name="Values">By their encodings. A state with an <see cref="Error"/> has none.</param>
internal sealed record StateValues(long ModRevision, Dictionary<string, object> Values)
{
    /// <summary>The size of the stored state.</summary>
    public int Bytes { get; init; }

    /// <summary>Why the index cannot take the state.</summary>
    public string? Error { get; init; }

    /// <summary>Whether the state cannot be deserialized. Another release may have read it, and written entries.</summary>
    public bool IsUnreadable { get; init; }
}
