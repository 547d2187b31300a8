using System.Globalization;
using System.Text.Json;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Values;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>A dictionary: a JSON object if its keys read back from text, and otherwise an array of pairs.</summary>
internal sealed class MapCodec<TKey, TValue>(
    Type declared, Type created, CollectionKind<KeyValuePair<TKey, TValue>> kind, TypeCodecs codecs)
    : SequenceCodec<KeyValuePair<TKey, TValue>>(declared, created, kind, codecs)
    where TKey : notnull
{
    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;

    private readonly bool _mayBeText = KeyText.MayConvert(typeof(TKey), codecs.Settings);

    public override bool IsMap => true;

    public override IEnumerable<TypePart> Parts => [new TypePart(Key, IsRequired: !_mayBeText), new TypePart(Value)];

    protected override TypeCodec Key => field ??= Codecs.Of(typeof(TKey));

    private TypeCodec Value => field ??= Codecs.Of(typeof(TValue));

    protected override object? KeyOf(KeyValuePair<TKey, TValue> item) => item.Key;

    protected override WrittenValue WriteContent(
        StateWriter writer, IEnumerable<KeyValuePair<TKey, TValue>> items, Type type, object? identity, in Slot slot)
    {
        List<KeyValuePair<TKey, TValue>> pairs = [.. items];
        if (NamesOf(pairs) is not { } names)
        {
            return base.WriteContent(writer, pairs, type, identity, slot);
        }

        var written = writer.Begin(identity, type, slot, isArray: false);
        for (var index = 0; index < names.Length; index++)
        {
            writer.Json.WritePropertyName(names[index]);
            writer.Write(pairs[index].Value, Value);
            writer.CheckSize(index);
        }

        writer.End(written);
        return written;
    }

    protected override List<KeyValuePair<TKey, TValue>> ReadContent(ref Utf8JsonReader json, StateReader reader, in Header header)
    {
        var isObject = json.TokenType == JsonTokenType.StartObject || header.Id is not null || header.TypeName is not null;
        var ahead = json;

        // Json.NET has written no pairs, and has not protected a key with that name.
        if (!isObject || (!reader.HasProperties && reader.TryEnter(ref ahead, "\"$values\""u8)))
        {
            return base.ReadContent(ref json, reader, header);
        }

        List<KeyValuePair<TKey, TValue>> pairs = [];
        while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
        {
            var key = Parse(JsonStrings.Read(ref json));
            json.Read();
            pairs.Add(new(key, (TValue)reader.Read(ref json, Value)!));
        }

        return pairs;
    }

    // Returns null if a key has no name from which it reads back.
    private string[]? NamesOf(List<KeyValuePair<TKey, TValue>> pairs)
    {
        var names = new string[pairs.Count];
        for (var index = 0; index < names.Length; index++)
        {
            var name = _mayBeText ? NameOf(pairs[index].Key) : null;
            if (name is null || !JsonStrings.IsValid(name) || (index == 0 && Header.IsMarker(name)))
            {
                return null;
            }

            names[index] = name;
        }

        return names;
    }

    private string? NameOf(TKey key) => key switch
    {
        null or string => key as string,
        _ when typeof(TKey) == typeof(object) => null,
        int or long or Guid => ((IFormattable)key).ToString(null, Invariant),
        Enum member when Enum.GetName(typeof(TKey), member) is { } name => name,
        _ => KeyText.TryFormat(key, Codecs.Settings),
    };

    private TKey Parse(string name) => name switch
    {
        TKey text => text,
        _ when typeof(TKey) == typeof(int) && int.TryParse(name, Invariant, out var number) => (TKey)(object)number,
        _ when typeof(TKey) == typeof(long) && long.TryParse(name, Invariant, out var number) => (TKey)(object)number,
        _ when typeof(TKey) == typeof(Guid) && Guid.TryParse(name, out var id) => (TKey)(object)id,
        _ when typeof(TKey).IsEnum && Enum.IsDefined(typeof(TKey), name) => (TKey)Enum.Parse(typeof(TKey), name),
        _ => KeyText.Parse<TKey>(name, Codecs.Settings),
    };
}
