using System.Collections.Concurrent;
using Granary.Streams.Hosting;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;
using Orleans.Serialization;
using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>Orleans' JSON format, including default values, and for classes that Orleans has no serializer for too.</summary>
/// <remarks>Orleans' own serializer reads the text, although it ignores the default values in it.</remarks>
internal sealed class JsonStateSerializer : IGrainStorageSerializer
{
    private readonly ConcurrentDictionary<Type, JsonSerializerSettings> _settingsOfState = new();
    private readonly JsonSerializerSettings _settings;
    private readonly IServiceProvider _services;

    /// <param name="preferred">The application's settings, which include default values unless it has chosen otherwise.</param>
    /// <param name="standard">The settings of Orleans' own serializer in this silo.</param>
    /// <param name="services">The silo's services.</param>
    public JsonStateSerializer(JsonSerializerSettings preferred, JsonSerializerSettings standard, IServiceProvider services)
    {
        _services = services;

        // The contracts of an application's resolver may be shared with other serializers, and must not be modified.
        _settings = preferred.ContractResolver is null
            ? new JsonSerializerSettings(preferred) { ContractResolver = new DefaultValueContracts(standard) }
            : standard;
    }

    public BinaryData Serialize<T>(T? input)
    {
        var settings = SettingsOf(typeof(T));
        if (settings.SerializationBinder is not DeclaredTypeBinder binder)
        {
            return new BinaryData(JsonConvert.SerializeObject(input, typeof(T), settings));
        }

        var written = new WrittenTypes(binder);
        var text = JsonConvert.SerializeObject(input, typeof(T), new JsonSerializerSettings(settings) { SerializationBinder = written });
        if (written.Doubtful is { } doubtful)
        {
            // The reader skips some members, such as computed ones, so only a read shows whether it needs these types.
            RefuseUnreadable<T>(text, settings);
            doubtful.ForEach(binder.MarkWritable);
        }

        return new BinaryData(text);
    }

    public T? Deserialize<T>(BinaryData input)
    {
        var text = input.ToString();
        return string.IsNullOrWhiteSpace(text) ? default : JsonConvert.DeserializeObject<T>(text, SettingsOf(typeof(T)));
    }

    private static void RefuseUnreadable<T>(string text, JsonSerializerSettings settings)
    {
        try
        {
            _ = JsonConvert.DeserializeObject<T>(text, settings);
        }
        catch (JsonException failure)
        {
            throw new InvalidOperationException(
                $"The state {typeof(T)} was not saved, because it could not be read again. {failure.GetBaseException().Message} " +
                "Mark the type with [GenerateSerializer], or declare the member with that type.");
        }
    }

    private JsonSerializerSettings SettingsOf(Type state) =>
        _settingsOfState.GetOrAdd(state, static (state, self) => self.Bind(state), this);

    // An application's own binder decides alone.
    private JsonSerializerSettings Bind(Type state)
    {
        var binder = (_settings.SerializationBinder as RenamedAssemblyBinder)?.Inner ?? _settings.SerializationBinder;
        return binder?.GetType() == typeof(OrleansJsonSerializationBinder)
            ? new JsonSerializerSettings(_settings) { SerializationBinder = new DeclaredTypeBinder(state, _settings, _services) }
            : _settings;
    }

    // Collects the types of one write that the reader might refuse.
    private sealed class WrittenTypes(DeclaredTypeBinder binder) : ISerializationBinder
    {
        public List<Type>? Doubtful { get; private set; }

        public Type BindToType(string? assemblyName, string typeName) => binder.BindToType(assemblyName, typeName);

        public void BindToName(Type serializedType, out string? assemblyName, out string? typeName)
        {
            binder.BindToName(serializedType, out assemblyName, out typeName);
            if (!binder.IsWritable(serializedType) && Doubtful?.Contains(serializedType) != true)
            {
                (Doubtful ??= []).Add(serializedType);
            }
        }
    }
}
