using System.Collections;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using Granary.Orleans.Serialization.Objects;
using Newtonsoft.Json.Linq;
using Newtonsoft.Json.Serialization;
using Orleans.Runtime;
using JsonProperty = Newtonsoft.Json.Serialization.JsonProperty;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>A value that Json.NET writes and reads, because a converter or its type has chosen a form for it.</summary>
/// <remarks>Orleans' grain references, identifiers and stream handles are such values. References lead in and out of it.</remarks>
internal sealed class ConvertedCodec : TypeCodec
{
    // These are frequent, and always read back.
    private static readonly Type[] Trusted = [typeof(IAddressable), typeof(GrainId), typeof(Uri)];

    private readonly TypeCodecs _codecs;
    private readonly JsonProperty? _member;
    private readonly object? _default;
    private readonly bool _isTrusted;
    private readonly bool _hasExactForm;
    private bool? _keepsDefault;
    private bool _failsOnNull;

    /// <param name="type">The declared type.</param>
    /// <param name="codecs">The codecs of the silo.</param>
    /// <param name="member">A member with a converter of its own, or null.</param>
    public ConvertedCodec(Type type, TypeCodecs codecs, JsonProperty? member = null)
        : base(type)
    {
        _codecs = codecs;
        _member = member;
        _default = type.IsValueType && Nullable.GetUnderlyingType(type) is null ? RuntimeHelpers.GetUninitializedObject(type) : null;
        _isTrusted = member is null && !codecs.Settings.HasOwnResolver && Array.Exists(Trusted, type.IsAssignableTo);
        _hasExactForm = member is null && ExactForms.Has(type) && !codecs.Settings.HasConverter(type);
    }

    /// <summary>A field that the type's form lacks, or null.</summary>
    public string? UnknownField { get; init; }

    public override string? Problem => UnknownField is null
        ? null
        : $"{TypeOrigin.ShortName(Type)} is stored through the GetObjectData of its base class, which lacks {UnknownField}. " +
            "Override that method and read the member in the serialization constructor, or mark it with [JsonIgnore].";

    /// <summary>Whether a converter takes every value of the declared type, whatever its text starts with.</summary>
    public bool IsOfConverter
    {
        get => ReadsMarkers;
        init => (ReadsMarkers, IsExact) = (value, value || IsExact);
    }

    public override IEnumerable<TypePart> Parts
    {
        get
        {
            Type?[] parts = _codecs.Settings.CreateSerializer().ContractResolver.ResolveContract(Type) switch
            {
                JsonObjectContract one => [.. one.Properties.Where(static each => !each.Ignored).Select(static each => each.PropertyType)],
                JsonArrayContract list => [list.CollectionItemType],
                JsonDictionaryContract map => [map.DictionaryKeyType, map.DictionaryValueType],
                _ => [],
            };
            var fields = TypeOrigin.IsFramework(Type) ? [] : TypeFields.Of(Type).Select(static one => one.FieldType);
            var all = parts.OfType<Type>().Concat(fields).Concat(Type.GenericTypeArguments);
            return all.Select(one => new TypePart(_codecs.Of(one), IsRequired: false));
        }
    }

    /// <summary>Reads a text as Json.NET does.</summary>
    public static object? Read(StateReader reader, ReadOnlyMemory<byte> text, Type type) =>
        new ConvertedValue(reader.State, member: null).Read(text.Span, type, reader);

    /// <summary>Converts a number, a string or an enum as Json.NET does. Null becomes the type's default value.</summary>
    public static object? Convert(object? value, Type type) =>
        value is null || type.IsInstanceOfType(value) ? value : JToken.FromObject(value).ToObject(type);

    public override void Write(StateWriter writer, object value, in Slot slot)
    {
        if (Problem is not null)
        {
            throw writer.Refusal(Problem);
        }

        var converted = new ConvertedValue(writer.State, _member);
        if (_default is not null && !slot.IsTyped && RuntimeHelpers.Equals(value, _default) && !KeepsDefault(converted))
        {
            writer.Json.WriteNullValue();
            return;
        }

        writer.IsCertain &= _isTrusted;
        var text = TextOf(converted, writer, value);
        if (!IsOfConverter && value is IEnumerable items && !KeepsItems(converted, text, items))
        {
            throw writer.Refusal($"{TypeOrigin.ShortName(Type)} would read back without its items. Use a list or a dictionary.");
        }

        var namesType = !IsOfConverter && text[0] == '{' && text.AsSpan(1).TrimStart().StartsWith("\"$");
        var isImplied = value is JContainer && slot.Declared.Type == typeof(object) && !text.Contains("\"$", StringComparison.Ordinal);
        var isWrapped = slot.IsTyped && !namesType && !isImplied;
        if (isWrapped)
        {
            writer.BeginWrapper(Type);
        }

        writer.Json.WriteRawValue(text, skipInputValidation: true);
        if (isWrapped)
        {
            writer.Json.WriteEndObject();
        }
    }

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial)
    {
        var converted = new ConvertedValue(reader.State, _member);
        if (header.TypeName is null || !reader.TryEnter(ref json, "\"$value\""u8))
        {
            return converted.Read(reader.TakeText(ref json, header).Span, Type, reader);
        }

        var value = converted.Read(reader.TakeText(ref json, default).Span, Type, reader);
        StateReader.SkipMembers(ref json);
        return value;
    }

    // A converter may write null for an object, such as an empty option. Those of Orleans fail on it.
    public override object? ReadNull(ref Utf8JsonReader json, StateReader reader)
    {
        var isTokenField = Type == typeof(JToken) && reader.Field?.Type == Type && !reader.HasProperties;
        try
        {
            return _failsOnNull || isTokenField ? _default : new ConvertedValue(reader.State, _member).Read("null"u8, Type, within: null);
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            _failsOnNull = true;
            return _default;
        }
    }

    private string TextOf(ConvertedValue converted, StateWriter writer, object value)
    {
        try
        {
            return (_hasExactForm ? ExactForms.Write(writer, value, ReadBack) : null) ?? converted.Write(value, Type, writer);
        }
        catch (Exception failure) when (failure is not InvalidOperationException && LargeStack.IsOfData(failure))
        {
            throw new InvalidOperationException(writer.Refusal($"{failure.Message} Correct the value or its converter.").Message, failure);
        }

        object? ReadBack() => TryRead(converted, () => converted.Write(value, Type, within: null));
    }

    // Json.NET adds to a copy of a struct such as StringValues.
    private bool KeepsItems(ConvertedValue converted, string text, IEnumerable items) =>
        TryRead(converted, () => text) is IEnumerable read && read.Cast<object>().Count() == items.Cast<object>().Count();

    // Orleans omits a default value, so its converters have never seen one.
    private bool KeepsDefault(ConvertedValue converted) =>
        _keepsDefault ??= Equals(_default, TryRead(converted, () => converted.Write(_default!, Type, within: null)));

    private object? TryRead(ConvertedValue converted, Func<string> text)
    {
        try
        {
            return converted.Read(Encoding.UTF8.GetBytes(text()), Type, within: null);
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            return null;
        }
    }
}
