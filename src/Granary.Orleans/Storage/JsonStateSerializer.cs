using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using Granary.Streams.Hosting;
using Microsoft.Extensions.ObjectPool;
using Newtonsoft.Json;
using Newtonsoft.Json.Serialization;
using Orleans.Serialization;
using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>Orleans' JSON format, with default values and hidden members, and for classes that Orleans has no serializer for too.</summary>
/// <remarks>Orleans' own serializer reads the text, although it ignores the default values and the hidden members in it.</remarks>
internal sealed class JsonStateSerializer : IGrainStorageSerializer
{
    // Ends a text whose hidden members are known to be readable. Other writers never read them, so theirs can hold anything.
    private const char VerifiedMark = '\n';

    private static readonly ObjectPool<StringBuilder> Builders =
        new DefaultObjectPoolProvider().CreateStringBuilderPool(initialCapacity: 1024, maximumRetainedCapacity: 32 << 10);

    private readonly ConcurrentDictionary<Type, StateFormat> _formats = new();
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
        var format = FormatOf(typeof(T));
        var written = new WrittenTypes(format.IsVerified);
        var text = format.Write(input, written);
        if (written.Doubtful is { } doubtful)
        {
            // The reader skips some members, such as computed ones, so only a read shows whether it needs these types.
            format.Verify(text, doubtful);
        }

        return new BinaryData(text);
    }

    public T? Deserialize<T>(BinaryData input)
    {
        var text = input.ToString();
        return string.IsNullOrWhiteSpace(text) ? default : (T?)FormatOf(typeof(T)).Read(text);
    }

    private StateFormat FormatOf(Type state) =>
        _formats.GetOrAdd(state, static (state, self) => new StateFormat(state, self._settings, self._services), this);

    // The settings and the binder of one class of state.
    private sealed class StateFormat : ISerializationBinder
    {
        private readonly ConcurrentDictionary<Type, bool> _verified = new();
        private readonly Type _state;
        private readonly JsonSerializerSettings _settings;
        private readonly DeclaredTypeBinder? _binder;

        // Null if the application's resolver of references may keep those of a read.
        private readonly JsonSerializer? _sharedReader;

        public StateFormat(Type state, JsonSerializerSettings settings, IServiceProvider services)
        {
            // An application's own binder decides alone.
            var binder = (settings.SerializationBinder as RenamedAssemblyBinder)?.Inner ?? settings.SerializationBinder;
            _binder = binder?.GetType() == typeof(OrleansJsonSerializationBinder) ? new(state, settings, services) : null;
            _state = state;
            _settings = _binder is null ? settings : new JsonSerializerSettings(settings) { SerializationBinder = this };
            IsVerified = _verified.ContainsKey;
            _sharedReader = settings.ReferenceResolverProvider is null && JsonConvert.DefaultSettings is null ? CreateSerializer() : null;
        }

        public Func<Type, bool> IsVerified { get; }

        public string Write(object? state, WrittenTypes written)
        {
            var builder = Builders.Get();
            using var text = new StringWriter(builder, CultureInfo.InvariantCulture);
            var outer = WrittenTypes.Current;
            WrittenTypes.Current = written;
            try
            {
                var serializer = CreateSerializer();
                using var writer = new JsonTextWriter(text) { Formatting = serializer.Formatting, CloseOutput = false };
                writer.ArrayPool = PooledCharacters.Instance;
                serializer.Serialize(writer, state, _state);
            }
            finally
            {
                WrittenTypes.Current = outer;
            }

            if (written.HasHiddenMembers)
            {
                text.Write(VerifiedMark);
            }

            var result = builder.ToString();
            Builders.Return(builder);
            return result;
        }

        public object? Read(string text)
        {
            try
            {
                return Read(text, _sharedReader ?? CreateSerializer());
            }
            catch (Exception) when (text[^1] != VerifiedMark && _settings.ContractResolver is CompleteContracts contracts)
            {
                var lenient = CreateSerializer();
                lenient.Error += (_, error) => error.ErrorContext.Handled |= IsInHiddenMember(error, contracts);
                return Read(text, lenient);
            }
        }

        public void Verify(string text, HashSet<Type> doubtful)
        {
            try
            {
                _ = Read(text, CreateSerializer());
            }
            catch (JsonException failure)
            {
                throw new InvalidOperationException(
                    $"The state {_state} was not saved, because it could not be read again. {failure.GetBaseException().Message} " +
                    "Mark the type with [GenerateSerializer], declare the member with that type, or exclude it with [JsonIgnore].");
            }

            foreach (var type in doubtful)
            {
                _verified[type] = true;
                _binder?.MarkWritable(type);
            }
        }

        public Type BindToType(string? assemblyName, string typeName) => _binder!.BindToType(assemblyName, typeName);

        public void BindToName(Type serializedType, out string? assemblyName, out string? typeName)
        {
            _binder!.BindToName(serializedType, out assemblyName, out typeName);
            if (!_binder.IsWritable(serializedType))
            {
                WrittenTypes.Current?.AddDoubtful(serializedType);
            }
        }

        // An error is offered to each enclosing object, whose member is then the first step of the error's path below it.
        private static bool IsInHiddenMember(Newtonsoft.Json.Serialization.ErrorEventArgs error, CompleteContracts contracts) =>
            error.CurrentObject is { } owner && error.ErrorContext.Path.Split('.', '[').Any(name => contracts.IsHidden(owner, name));

        // A serializer numbers the objects of all its writes in one sequence, so writes cannot share it.
        private JsonSerializer CreateSerializer()
        {
            var serializer = JsonSerializer.CreateDefault(_settings);
            serializer.CheckAdditionalContent = true;
            return serializer;
        }

        private object? Read(string text, JsonSerializer serializer)
        {
            using var reader = new JsonTextReader(new StringReader(text)) { ArrayPool = PooledCharacters.Instance };
            return serializer.Deserialize(reader, _state);
        }
    }
}
