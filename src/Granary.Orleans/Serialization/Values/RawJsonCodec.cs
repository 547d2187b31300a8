using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Granary.Orleans.Serialization.Values;

/// <summary>A <see cref="JsonElement"/>, a <see cref="JsonDocument"/> or a <see cref="JsonNode"/>, as the JSON that it holds.</summary>
internal sealed class RawJsonCodec : TypeCodec
{
    // A node writes itself recursively, without checking the stack.
    private static readonly JsonSerializerOptions NodeOptions = new() { MaxDepth = 256 };

    private RawJsonCodec(Type type)
        : base(type) => IsExact = true;

    public static TypeCodec? Find(Type type)
    {
        var isJson = type == typeof(JsonElement) || type == typeof(JsonDocument) || type.IsAssignableTo(typeof(JsonNode));
        return isJson ? new RawJsonCodec(type) : null;
    }

    public override void Write(StateWriter writer, object value, in Slot slot)
    {
        try
        {
            WriteElement(writer, value, slot);
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            throw writer.Refusal($"Its JSON cannot be written: {failure.Message} Correct the value, or store it as a string.");
        }
    }

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial)
    {
        if (header.TypeName is null)
        {
            return Parse(reader.TakeText(ref json, header));
        }

        // Json.NET has stored these types without their content.
        var hasValue = reader.TryEnter(ref json, "\"$value\""u8);
        var value = hasValue ? Parse(reader.TakeText(ref json, default)) : null;
        StateReader.SkipMembers(ref json);
        return value ?? (Type == typeof(JsonElement) ? default(JsonElement) : null);
    }

    public override object? ReadNull(ref Utf8JsonReader json, StateReader reader) =>
        Type == typeof(JsonElement) ? JsonElement.ParseValue(ref json) : null;

    private void WriteElement(StateWriter writer, object value, in Slot slot)
    {
        var element = value switch
        {
            JsonDocument document => document.RootElement,
            JsonNode node => JsonSerializer.SerializeToElement(node, NodeOptions),
            _ => (JsonElement)value,
        };
        if (element.ValueKind == JsonValueKind.Undefined)
        {
            writer.End(writer.Begin(identity: null, Type, slot with { IsTyped = true }, isArray: false));
            return;
        }

        // The content may have a member that looks like the target of a reference.
        var text = JsonMarshal.GetRawUtf8Value(element);
        var mayHaveMarkers = text.IndexOf("\"$"u8) >= 0 || text.IndexOf("\\u0024"u8) >= 0;

        // Json.NET reads an element only from an object.
        var isUnfit = element.ValueKind == JsonValueKind.Null || (value is JsonElement && element.ValueKind != JsonValueKind.Object);
        var isWrapped = slot.IsTyped || mayHaveMarkers || isUnfit;
        writer.IsCertain &= !mayHaveMarkers;
        if (isWrapped)
        {
            writer.BeginWrapper(Type);
        }

        element.WriteTo(writer.Json);
        if (isWrapped)
        {
            writer.Json.WriteEndObject();
        }
    }

    private object? Parse(ReadOnlyMemory<byte> text)
    {
        var options = new JsonDocumentOptions { MaxDepth = int.MaxValue, AllowTrailingCommas = true };
        if (Type == typeof(JsonElement))
        {
            return JsonElement.Parse(text.Span, options);
        }

        return Type == typeof(JsonDocument) ? JsonDocument.Parse(text.ToArray(), options) : JsonNode.Parse(text.Span, null, options);
    }
}
