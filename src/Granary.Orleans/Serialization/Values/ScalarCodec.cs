using System.Globalization;
using System.Numerics;
using System.Text.Json;
using Granary.Orleans.Serialization.JsonNet;

namespace Granary.Orleans.Serialization.Values;

/// <summary>A number, a text, a time or an enum, in the form that Json.NET gives it.</summary>
internal sealed class ScalarCodec : TypeCodec
{
    private const string DateFormat = "yyyy'-'MM'-'dd";
    private const string TimeFormat = "HH':'mm':'ss.FFFFFFF";

    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;
    private static readonly object True = true;
    private static readonly object False = false;

    private static readonly Dictionary<Type, ScalarCodec> Known = new[]
    {
        Text<string>(JsonStrings.Write, JsonStrings.Read),
        Text<char>(
            static (json, value) => JsonStrings.Write(json, $"{value}"),
            static (ref json) => JsonStrings.Read(ref json) is [var one] ? one : null),
        Text<Guid>(static (json, value) => json.WriteStringValue(value), static (ref json) => json.TryGetGuid(out var id) ? id : null),
        Text<DateTime>(
            static (json, value) => json.WriteStringValue(value), static (ref json) => json.TryGetDateTime(out var time) ? time : null),
        Text<DateTimeOffset>(
            static (json, value) => json.WriteStringValue(value),
            static (ref json) => json.TryGetDateTimeOffset(out var time) ? time : null),
        Text<TimeSpan>(
            static (json, value) => json.WriteStringValue(value.ToString("c", Invariant)),
            static (ref json) => TimeSpan.TryParseExact(json.GetString(), "c", Invariant, out var span) ? span : null),
        Text<DateOnly>(
            static (json, value) => json.WriteStringValue(value.ToString(DateFormat, Invariant)),
            static (ref json) => DateOnly.Parse(json.GetString()!, Invariant)),
        Text<TimeOnly>(
            static (json, value) => json.WriteStringValue(value.ToString(TimeFormat, Invariant)),
            static (ref json) => TimeOnly.Parse(json.GetString()!, Invariant)),
        Base64<byte[]>(static value => value, static bytes => bytes),
        Base64<Memory<byte>>(static value => value, static bytes => bytes),
        Base64<ReadOnlyMemory<byte>>(static value => value, static bytes => bytes),
        Text<BinaryData>(WriteBinary, ParseBinary),
        Number<byte>(),
        Number<sbyte>(),
        Number<short>(),
        Number<ushort>(),
        Number<int>(),
        Number<uint>(),
        Number<long>(),
        Number<ulong>(),
        Number<nint>(),
        Number<nuint>(),
        Number<decimal>(NumberStyles.Float),
        Number<double>(NumberStyles.Float),
        Number<float>(NumberStyles.Float),
        new(typeof(bool), JsonTokenType.True, static (json, value) => json.WriteBooleanValue((bool)value), static (ref _) => True),
    }.ToDictionary(static codec => codec.Type);

    private readonly JsonTokenType _token;
    private readonly Action<Utf8JsonWriter, object> _write;
    private readonly Parser _parse;

    // Json.NET has stored it as an object without its value, and fails on anything but an object.
    private readonly bool _wasObject;

    private ScalarCodec(Type type, JsonTokenType token, Action<Utf8JsonWriter, object> write, Parser parse)
        : base(type)
    {
        IsExact = true;
        _wasObject = type == typeof(Memory<byte>) || type == typeof(ReadOnlyMemory<byte>) || type == typeof(nint) || type == typeof(nuint);
        _token = token;
        _write = write;
        _parse = parse;
    }

    // Returns null for a form that only Json.NET understands.
    private delegate object? Parser(ref Utf8JsonReader json);

    public static TypeCodec? Find(Type type, TypeCodecs codecs)
    {
        if (type == typeof(DateTime) || type == typeof(DateTimeOffset))
        {
            return codecs.Settings.HasOwnTimeFormat ? new ConvertedCodec(type, codecs) : Known[type];
        }

        if (!type.IsEnum)
        {
            return Known.GetValueOrDefault(type);
        }

        // An enum can be unboxed as its underlying type.
        var number = Known[Enum.GetUnderlyingType(type)];
        return new ScalarCodec(type, JsonTokenType.Number, number._write, Parse);

        object? Parse(ref Utf8JsonReader json) => number._parse(ref json) is { } value ? Enum.ToObject(type, value) : null;
    }

    public override void Write(StateWriter writer, object value, in Slot slot)
    {
        var isPlain = !slot.IsTyped || (OpenCodec.IsImplied(value) && slot.Annotations.Length == 0);
        if (isPlain && !_wasObject)
        {
            _write(writer.Json, value);
            return;
        }

        writer.BeginWrapper(Type);
        _write(writer.Json, value);
        writer.Json.WriteEndObject();
    }

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial)
    {
        if (header.TypeName is not null)
        {
            var wrapped = reader.TryEnter(ref json, "\"$value\""u8) ? reader.Read(ref json, this) : ValueOfEmpty();
            StateReader.SkipMembers(ref json);
            return wrapped;
        }

        if (reader.Skipped is null)
        {
            return ReadPlain(ref json, reader, header);
        }

        var entered = json;
        var value = ReadPlain(ref json, reader, header);
        var expected = ExactScalars.ExpectedInstead(entered, value);
        var read = expected is null ? ExactScalars.ReadInstead(entered, value, _write) : null;
        if (expected is not null || read is not null)
        {
            reader.Skipped.Add(new SkippedMember(reader.OffsetOf(entered), IsComputed: false) { Expected = expected, ReadAs = read });
        }

        return value;
    }

    private object? ReadPlain(ref Utf8JsonReader json, StateReader reader, in Header header)
    {
        if (json.TokenType == _token && _parse(ref json) is { } value)
        {
            // A later release may have widened the member.
            return value is float single && !reader.HasProperties && !IsExactly(single, json.ValueSpan)
                ? throw new FormatException("Its value does not fit into a float. Declare it as a double.")
                : value;
        }

        var isFalse = json.TokenType == JsonTokenType.False && _token == JsonTokenType.True;
        return isFalse ? False : ConvertedCodec.Read(reader, reader.TakeText(ref json, header), Type);
    }

    private static bool IsExactly(float value, ReadOnlySpan<byte> number)
    {
        Span<byte> text = stackalloc byte[40];
        value.TryFormat(text, out var length, format: default, Invariant);
        var stored = double.Parse(number, Invariant);
        return stored == value || stored == double.Parse(text[..length], Invariant);
    }

    private object? ValueOfEmpty() => _wasObject ? Activator.CreateInstance(Type) : throw new FormatException("It lacks its $value.");

    // A media type makes it a data URL.
    private static void WriteBinary(Utf8JsonWriter json, BinaryData value)
    {
        if (value.MediaType is null)
        {
            json.WriteBase64StringValue(value.ToMemory().Span);
        }
        else
        {
            json.WriteStringValue($"data:{value.MediaType};base64,{Convert.ToBase64String(value.ToMemory().Span)}");
        }
    }

    private static BinaryData ParseBinary(ref Utf8JsonReader json)
    {
        if (!json.ValueSpan.StartsWith("data:"u8))
        {
            return new BinaryData(json.GetBytesFromBase64());
        }

        var url = json.GetString()!;
        var comma = url.LastIndexOf(',');
        return new BinaryData(Convert.FromBase64String(url[(comma + 1)..]), url["data:".Length..(comma - ";base64".Length)]);
    }

    private static ScalarCodec Text<T>(Action<Utf8JsonWriter, T> write, Parser parse) =>
        new(typeof(T), JsonTokenType.String, (json, value) => write(json, (T)value), parse);

    private static ScalarCodec Base64<T>(Func<T, ReadOnlyMemory<byte>> bytesOf, Func<byte[], T> create) =>
        Text<T>((json, value) => json.WriteBase64StringValue(bytesOf(value).Span), (ref json) => create(json.GetBytesFromBase64()));

    private static ScalarCodec Number<T>(NumberStyles styles = NumberStyles.AllowLeadingSign)
        where T : struct, INumberBase<T>
    {
        return new(typeof(T), JsonTokenType.Number, Write, Parse);

        object? Parse(ref Utf8JsonReader json) => T.TryParse(json.ValueSpan, styles, Invariant, out var number) ? number : null;

        static void Write(Utf8JsonWriter json, object value)
        {
            Span<byte> text = stackalloc byte[40];
            ((T)value).TryFormat(text, out var length, format: default, Invariant);
            if (!T.IsFinite((T)value))
            {
                json.WriteStringValue(text[..length]);
                return;
            }

            // Json.NET would take -0 for an integer, which has no sign.
            json.WriteRawValue(text[..length].SequenceEqual("-0"u8) ? "-0.0"u8 : text[..length], skipInputValidation: true);
        }
    }
}
