using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Granary.Client;

/// <summary>Reads and writes values as JSON.</summary>
/// <remarks>
/// The overloads with a <see cref="JsonTypeInfo{T}"/> use its options, and work with native AOT. The others use reflection and the web
/// defaults, and accept comments and trailing commas. An invalid value causes a <see cref="JsonException"/> that names its key.
/// </remarks>
[SuppressMessage("ApiDesign", "RS0026", Justification = "The overloads differ in a required parameter.")]
public static class GranaryJson
{
    private const string UsesReflection = "This overload uses reflection. Pass a JsonTypeInfo instead.";

    private static JsonSerializerOptions? _defaults;

    /// <summary>Reads a key's value, or returns the type's default if the key does not exist.</summary>
    public static async Task<T?> GetJsonAsync<T>(
        this IGranaryClient client, Bytes key, JsonTypeInfo<T> type, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        var keyValue = await client.GetAsync(key, cancellationToken).ConfigureAwait(false);
        return keyValue is null ? default : keyValue.ReadJson(type);
    }

    /// <inheritdoc cref="GetJsonAsync{T}(IGranaryClient, Bytes, JsonTypeInfo{T}, CancellationToken)"/>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<T?> GetJsonAsync<T>(this IGranaryClient client, Bytes key, CancellationToken cancellationToken = default) =>
        client.GetJsonAsync(key, Reflected<T>(), cancellationToken);

    /// <summary>Writes a key's value.</summary>
    public static Task<PutResult> PutJsonAsync<T>(
        this IGranaryClient client, Bytes key, T value, JsonTypeInfo<T> type, PutOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(client);
        return client.PutAsync(key, JsonSerializer.SerializeToUtf8Bytes(value, type), options, cancellationToken);
    }

    /// <inheritdoc cref="PutJsonAsync{T}(IGranaryClient, Bytes, T, JsonTypeInfo{T}, PutOptions, CancellationToken)"/>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<PutResult> PutJsonAsync<T>(
        this IGranaryClient client, Bytes key, T value, PutOptions? options = null, CancellationToken cancellationToken = default) =>
        client.PutJsonAsync(key, value, Reflected<T>(), options, cancellationToken);

    /// <summary>
    /// Changes a value as <see cref="GranaryUpdates.UpdateAsync"/> does, and returns the new one. A missing key has the type's default.
    /// </summary>
    public static async Task<T> UpdateJsonAsync<T>(
        this IGranaryClient client, Bytes key, Func<T?, T> change, JsonTypeInfo<T> type, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(change);
        T changed = default!;
        await client.UpdateAsync(key, Change, cancellationToken).ConfigureAwait(false);
        return changed;

        Bytes Change(KeyValue? current)
        {
            changed = change(current is null ? default : current.ReadJson(type));
            return JsonSerializer.SerializeToUtf8Bytes(changed, type);
        }
    }

    /// <inheritdoc cref="UpdateJsonAsync{T}(IGranaryClient, Bytes, Func{T, T}, JsonTypeInfo{T}, CancellationToken)"/>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static Task<T> UpdateJsonAsync<T>(
        this IGranaryClient client, Bytes key, Func<T?, T> change, CancellationToken cancellationToken = default) =>
        client.UpdateJsonAsync(key, change, Reflected<T>(), cancellationToken);

    /// <summary>Parses the value of a key-value from a range or a watch.</summary>
    public static T? ReadJson<T>(this KeyValue keyValue, JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(keyValue);
        try
        {
            return JsonSerializer.Deserialize(StoredText.AsUtf8(keyValue.Value).Span, type);
        }
        catch (JsonException exception)
        {
            var message = $"The value of '{keyValue.Key}' is not valid JSON for {typeof(T).Name}: {exception.Message}";
            throw new JsonException(message, exception.Path, exception.LineNumber, exception.BytePositionInLine, exception);
        }
    }

    /// <inheritdoc cref="ReadJson{T}(KeyValue, JsonTypeInfo{T})"/>
    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    public static T? ReadJson<T>(this KeyValue keyValue) => keyValue.ReadJson(Reflected<T>());

    [RequiresUnreferencedCode(UsesReflection), RequiresDynamicCode(UsesReflection)]
    private static JsonTypeInfo<T> Reflected<T>()
    {
        if (_defaults is not { } options)
        {
            options = new(JsonSerializerDefaults.Web) { ReadCommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true };
            options.MakeReadOnly(populateMissingResolver: true);
            _defaults = options;
        }

        return options.GetTypeInfo<T>();
    }
}
