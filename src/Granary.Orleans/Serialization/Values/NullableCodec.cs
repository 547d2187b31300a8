using System.Text.Json;

namespace Granary.Orleans.Serialization.Values;

/// <summary>A nullable struct.</summary>
internal sealed class NullableCodec(Type type, TypeCodec underlying) : TypeCodec(type)
{
    public TypeCodec Underlying => underlying;

    public override IEnumerable<TypePart> Parts => [new TypePart(underlying)];

    public override void Write(StateWriter writer, object value, in Slot slot) => underlying.Write(writer, value, slot);

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial)
    {
        // Json.NET has taken an empty string for null.
        var isEmpty = json.TokenType == JsonTokenType.String && json.ValueSpan.IsEmpty && underlying is ScalarCodec;
        return isEmpty ? null : underlying.Read(ref json, reader, header, initial);
    }

    public override object? ReadNull(ref Utf8JsonReader json, StateReader reader) => null;
}
