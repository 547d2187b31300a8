using System.Globalization;
using System.Net;
using System.Runtime.CompilerServices;
using System.Text;
using Newtonsoft.Json;
using Newtonsoft.Json.Linq;
using Newtonsoft.Json.Serialization;
using Orleans.Serialization;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>One call of Json.NET within a state's write or read, with that state's IDs and allowed types.</summary>
/// <param name="state">The state's type.</param>
/// <param name="member">A member with a converter of its own, or null.</param>
internal sealed class ConvertedValue(StateType state, JsonProperty? member) : ISerializationBinder
{
    // Json.NET catches and rethrows an exception at each level, and each of those takes many kilobytes of the stack.
    private const int MaxDepth = 1000;
    private const int StackWeight = 8;

    private static readonly AnyAddress Addresses = new();
    private static readonly ConditionalWeakTable<TypeCodecs, FieldContracts> Contracts = [];

    private JsonNetSettings Settings => state.Codecs.Settings;

    public string Write(object value, Type type, StateWriter? within)
    {
        var serializer = CreateSerializer(within is null ? null : new WrittenReferences(within));
        using var text = new StringWriter(CultureInfo.InvariantCulture);
        using var writer = new GuardedWriter(text, DepthLimit(serializer), within) { Formatting = serializer.Formatting };
        writer.MarksStrings = value is JToken;
        if (member?.Converter is { CanWrite: true } converter)
        {
            converter.WriteJson(writer, value, serializer);
        }
        else
        {
            serializer.Serialize(writer, value, type);
        }

        return text.GetStringBuilder().Length > 0 ? text.ToString() : "null";
    }

    public object? Read(ReadOnlySpan<byte> text, Type type, StateReader? within)
    {
        var serializer = CreateSerializer(within is null ? null : new ReadReferences(within));
        serializer.MaxDepth = DepthLimit(serializer);
        using var reader = new GuardedReader(new StringReader(Encoding.UTF8.GetString(text))) { MaxDepth = serializer.MaxDepth };
        if (member?.Converter is { CanRead: true } converter && reader.Read())
        {
            return converter.ReadJson(reader, type, existingValue: null, serializer);
        }

        var value = ExactForms.Read(text, type) ?? serializer.Deserialize(reader, type);
        if (value is JToken token && within is not null)
        {
            JsonTokens.Correct(token, text, keepsOffsets: !within.HasProperties);
        }

        return value;
    }

    public Type BindToType(string? assemblyName, string typeName)
    {
        var name = Header.Of(assemblyName is null ? typeName : $"{typeName}, {assemblyName}").TypeName!;
        var type = state.Names.Find(name) ?? throw new JsonSerializationException($"The type '{name}' does not exist.");
        return state.Allows(type, typeof(object)) || state.Declared.Any(one => state.Allows(type, one.Type))
            ? type
            : throw new JsonSerializationException($"The type {type} is not allowed. Mark it with [GenerateSerializer].");
    }

    public void BindToName(Type serializedType, out string? assemblyName, out string? typeName) =>
        Settings.Binder.BindToName(serializedType, out assemblyName, out typeName);

    private static int DepthLimit(JsonSerializer serializer) => Math.Clamp(serializer.MaxDepth ?? 0, MaxDepth, StateWriter.MaxDepth);

    private JsonSerializer CreateSerializer(IReferenceResolver? references)
    {
        var serializer = Settings.CreateSerializer();
        serializer.SerializationBinder = this;
        if (Settings.HasOwnResolver)
        {
            return serializer;
        }

        serializer.ContractResolver = Contracts.GetOrAdd(state.Codecs, static codecs => new FieldContracts(codecs));
        serializer.ReferenceResolver = references ?? serializer.ReferenceResolver;
        serializer.Converters.Add(Addresses);
        if (member?.ItemConverter is { } items)
        {
            serializer.Converters.Insert(0, items);
        }

        return serializer;
    }

    private sealed class WrittenReferences(StateWriter writer) : IReferenceResolver
    {
        public bool IsReferenced(object context, object value) => writer.Shared.IsWritten(value);

        public string GetReference(object context, object value) =>
            writer.Shared.ReferenceTo(value, writer.IsHidden, needsType: true)
            ?? writer.Shared.DefineConverted(value, writer.IsHidden, isRoot: writer.Json.CurrentDepth == 0);

        public object ResolveReference(object context, string reference) => throw new NotSupportedException();

        public void AddReference(object context, string reference, object value) => throw new NotSupportedException();
    }

    private sealed class ReadReferences(StateReader reader) : IReferenceResolver
    {
        public object ResolveReference(object context, string reference) =>
            reader.Resolve(reference, reader.State.Codecs.Of(typeof(object)))!;

        public void AddReference(object context, string reference, object value) => reader.Register(reference, value, start: -1);

        public bool IsReferenced(object context, object value) => throw new NotSupportedException();

        public string GetReference(object context, object value) => throw new NotSupportedException();
    }

    // Orleans' converter misses the subclass of IPAddress.Loopback.
    private sealed class AnyAddress : IPAddressConverter
    {
        public override bool CanConvert(Type objectType) => objectType.IsAssignableTo(typeof(IPAddress));
    }

    // Json.NET recurses without checking its stack.
    private sealed class GuardedWriter(TextWriter text, int maxDepth, StateWriter? within) : JsonTextWriter(text)
    {
        public bool MarksStrings { get; set; }

        public override void WriteValue(string? value)
        {
            if (MarksStrings && JsonTokens.Mark(value) is { } marked)
            {
                WriteRawValue(marked);
            }
            else
            {
                base.WriteValue(value);
            }
        }

        public override void WriteStartObject()
        {
            Check();
            base.WriteStartObject();
        }

        public override void WriteStartArray()
        {
            Check();
            base.WriteStartArray();
        }

        private void Check()
        {
            LargeStack.Check(Top * StackWeight);
            if (Top > maxDepth && within is not null)
            {
                throw within.Refusal($"Json.NET writes it, and it has more than {maxDepth} levels. Keep its objects in a list.");
            }
        }
    }

    private sealed class GuardedReader(TextReader text) : JsonTextReader(text)
    {
        public override bool Read()
        {
            LargeStack.Check(Depth * StackWeight);
            return base.Read();
        }
    }
}
