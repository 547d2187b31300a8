using Newtonsoft.Json;

namespace Granary.Streams.Subscribers;

/// <summary>Stores the stream of a handle with Orleans' default serializer for grain state, and reconnects it to the provider.</summary>
internal sealed class KeyStreamJsonConverter(KeyStreamProvider provider) : JsonConverter<KeyStream>
{
    private const string Key = "key:";
    private const string Prefix = "prefix:";

    public override void WriteJson(JsonWriter writer, KeyStream? value, JsonSerializer serializer) =>
        writer.WriteValue((CommitStream.IsOfPrefix(value!.StreamId) ? Prefix : Key) + Convert.ToBase64String(value.StreamId.Key.Span));

    public override KeyStream ReadJson(
        JsonReader reader, Type objectType, KeyStream? existingValue, bool hasExistingValue, JsonSerializer serializer)
    {
        var text = (string)reader.Value!;
        return new KeyStream(provider, text.StartsWith(Prefix, StringComparison.Ordinal)
            ? CommitStream.OfPrefix(Convert.FromBase64String(text[Prefix.Length..]))
            : CommitStream.OfKey(Convert.FromBase64String(text[Key.Length..])));
    }
}
