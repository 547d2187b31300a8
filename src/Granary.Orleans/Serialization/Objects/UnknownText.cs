using System.Runtime.InteropServices;
using System.Text.Json;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>Copies unknown members from the text of one read into a later one. References lead into them, and out of them.</summary>
/// <param name="reader">The read. It is complete before the first copy.</param>
internal sealed class UnknownText(StateReader reader)
{
    public void Write(StateWriter writer, JsonElement value, int depth)
    {
        var raw = JsonMarshal.GetRawUtf8Value(value);
        if (value.ValueKind is not (JsonValueKind.Object or JsonValueKind.Array) || raw.IndexOf("\"$"u8) < 0)
        {
            writer.Json.WriteRawValue(raw, skipInputValidation: true);
            return;
        }

        LargeStack.Check(depth);
        writer.IsCertain = false;
        if (value.ValueKind == JsonValueKind.Array)
        {
            writer.Json.WriteStartArray();
            foreach (var item in value.EnumerateArray())
            {
                Write(writer, item, depth + 1);
            }

            writer.Json.WriteEndArray();
            return;
        }

        var first = value.EnumerateObject().First();
        var id = first is { Name: "$id" or "$ref", Value.ValueKind: JsonValueKind.String } ? first.Value.GetString() : null;
        if (id is not null && TryWriteKnown(writer, id))
        {
            return;
        }

        if (id is not null && first.Name == "$ref")
        {
            Write(writer, reader.DefinitionOf(id), depth + 1);
        }
        else
        {
            WriteObject(writer, value, id, depth);
        }
    }

    private Dictionary<string, string> NewIdsIn(StateWriter writer) => writer.Memos.Of(this, static _ => new Dictionary<string, string>());

    // The grain may have the object too, and have changed it.
    private bool TryWriteKnown(StateWriter writer, string id)
    {
        if (reader.TryFind(id, out var live) && live is not null)
        {
            var codecs = writer.State.Codecs;
            codecs.OfValue(live.GetType()).Write(writer, live, new Slot(codecs.Of(typeof(object)), IsTyped: true, Field: null));
            return true;
        }

        if (NewIdsIn(writer).TryGetValue(id, out var written))
        {
            writer.WriteReference(written);
            return true;
        }

        return false;
    }

    private void WriteObject(StateWriter writer, JsonElement value, string? id, int depth)
    {
        writer.Json.WriteStartObject();
        if (id is not null)
        {
            writer.Json.WriteString("$id"u8, NewIdsIn(writer)[id] = writer.Shared.NextId());
        }

        var isTyped = false;
        foreach (var (index, member) in value.EnumerateObject().Skip(id is null ? 0 : 1).Index())
        {
            writer.Json.WritePropertyName(member.Name);
            if (index == 0 && member is { Name: "$type", Value.ValueKind: JsonValueKind.String })
            {
                isTyped = true;
                writer.Json.WriteStringValue(Header.WithoutSharing(member.Value.GetString()!));
            }
            else if (isTyped && index == 1 && member.Name == "$value")
            {
                writer.Json.WriteRawValue(JsonMarshal.GetRawUtf8Value(member.Value), skipInputValidation: true);
            }
            else
            {
                Write(writer, member.Value, depth + 1);
            }
        }

        writer.Json.WriteEndObject();
    }
}
