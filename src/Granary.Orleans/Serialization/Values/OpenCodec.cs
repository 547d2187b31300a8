using System.Text.Json;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Objects;

namespace Granary.Orleans.Serialization.Values;

/// <summary>An interface, an abstract class or <see cref="object"/>. It gets only the values whose text names no subtype.</summary>
internal sealed class OpenCodec(Type type, TypeCodecs codecs) : TypeCodec(type)
{
    // Each subtype has the fields of an abstract class.
    public override IEnumerable<TypePart> Parts
    {
        get
        {
            var hasFields = Type.IsClass && !TypeOrigin.IsFramework(Type);
            return hasFields ? new ObjectDescription(Type, codecs).Parts : [];
        }
    }

    /// <summary>Whether a value reads back with its type if the text does not name that.</summary>
    public static bool IsImplied(object value) => value is string or bool or long
        || (value is double number && double.IsFinite(number) && !double.IsInteger(number));

    // Only an instance of object itself gets here.
    public override void Write(StateWriter writer, object value, in Slot slot)
    {
        if (!writer.TryWriteReference(value, this, slot))
        {
            writer.End(writer.Begin(value, Type, slot with { IsTyped = true }, isArray: false));
        }
    }

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial)
    {
        if (header.TypeName is not null && Type == typeof(object))
        {
            var instance = new object();
            reader.Register(header.Id, instance, header.Start);
            StateReader.SkipMembers(ref json);
            return instance;
        }

        var value = ReadUntyped(ref json, reader, header);
        return Type.IsInstanceOfType(value) ? value : throw new FormatException($"The text names no subtype of {Type}. Add its $type.");
    }

    private static object? ReadUntyped(ref Utf8JsonReader json, StateReader reader, in Header header)
    {
        // Json.NET writes a time without its type, and takes any string that looks like one for a time.
        var mayBeTime = reader.HasProperties && json.ValueSpan is [(>= (byte)'0' and <= (byte)'9') or (byte)'/' or (byte)'\\', ..];
        return json.TokenType switch
        {
            _ when header.Id is not null => ConvertedCodec.Read(reader, reader.TakeText(ref json, header), typeof(object)),
            JsonTokenType.True or JsonTokenType.False => json.GetBoolean(),
            JsonTokenType.String when !mayBeTime => JsonStrings.Read(ref json),
            JsonTokenType.Number when json.TryGetInt64(out var number) => number,
            JsonTokenType.Number when json.ValueSpan.ContainsAny(".eE"u8) => json.GetDouble(),
            _ => ConvertedCodec.Read(reader, reader.TakeText(ref json, header), typeof(object)),
        };
    }
}
