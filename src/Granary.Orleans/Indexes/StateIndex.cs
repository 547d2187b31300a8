using System.Security.Cryptography;
using System.Text;
using Granary.Client;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Indexes;

/// <summary>An application's declaration of an index.</summary>
internal sealed class StateIndex
{
    private readonly Func<object, object?> _select;
    private readonly Func<GranaryGrainStorage, KeyValue, object?> _deserialize;
    private volatile char _kind;
    private bool _hasWrites;

    private StateIndex(Func<object, object?> select, Func<GranaryGrainStorage, KeyValue, object?> deserialize)
    {
        _select = select;
        _deserialize = deserialize;
    }

    public required Type StateType { get; init; }

    public required string Name { get; init; }

    public required bool IsUnique { get; init; }

    public required Func<GranaryGrainStorage, BinaryData> SerializeNew { get; init; }

    /// <summary>The folder of its keys. It ends with a hash of the definition, so a changed index is a new one.</summary>
    public required string Id { get; init; }

    /// <summary>The kind of the values that this process has seen; null before the first.</summary>
    public char? Kind => _kind == 0 ? null : _kind;

    public static StateIndex Of<T>(string name, Func<T, object?> select, bool isUnique, int version, string selectorText)
    {
        var definition = $"{isUnique} {version} {string.Concat(selectorText.Where(static one => !char.IsWhiteSpace(one)))}";
        return new StateIndex(state => select((T)state), static (storage, stored) => storage.Deserialize<T>(stored))
        {
            StateType = typeof(T),
            Name = name,
            IsUnique = isUnique,
            SerializeNew = static storage => storage.SerializeNew<T>(),
            Id = $"{FolderOf(typeof(T), name)}{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(definition)), 0, 4)}/",
        };
    }

    /// <summary>Returns the folder of all definitions of an index.</summary>
    public static string FolderOf(Type stateType, string name) => $"{Uri.EscapeDataString($"{stateType}")}/{Uri.EscapeDataString(name)}/";

    /// <summary>Returns a state's values by their encodings.</summary>
    /// <exception cref="ArgumentException">The selector has failed, or has returned a value that no index takes.</exception>
    public Dictionary<string, object> ValuesOf(object? state)
    {
        try
        {
            Dictionary<string, object> values = [];
            foreach (var value in IndexValues.Flatten(state is null ? null : _select(state)))
            {
                var encoded = IndexValues.Encode(value);
                values[encoded] = value;
                _kind = encoded[0];
            }

            return values;
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            throw new ArgumentException($"The {this} cannot take this state: {exception.Message}", exception);
        }
    }

    public object? Deserialize(GranaryGrainStorage storage, KeyValue? stored) => stored is null ? null : _deserialize(storage, stored);

    public void MarkWritten() => Volatile.Write(ref _hasWrites, true);

    /// <summary>Whether this process has written a state of the type since the last call.</summary>
    public bool TakeWrites() => Interlocked.Exchange(ref _hasWrites, false);

    public override string ToString() => $"index '{Name}' of {StateType.Name}";
}
