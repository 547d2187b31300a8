using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.RegularExpressions;
using Granary.Orleans.Models;

namespace Granary.Server.Export;

/// <summary>Writes the JSON of one state without its serializer's markers, with the names of its enums and of its members today.</summary>
/// <remarks>A shared object is written wherever it occurs, and as null inside itself. A subtype has its name in <c>@type</c>.</remarks>
/// <param name="json">The target.</param>
/// <param name="root">The state.</param>
/// <param name="types">The recorded types of its grain's class.</param>
internal sealed partial class PlainJson(Utf8JsonWriter json, JsonElement root, IReadOnlyDictionary<string, TypeRecord> types)
{
    public const int MaxDepth = 500;

    // Shared objects can make the text grow exponentially.
    private const long MaxBytes = 256 << 20;

    private readonly HashSet<string> _open = [];
    private Dictionary<string, JsonElement>? _targets;

    /// <summary>Whether an object has been left out, because it is inside itself.</summary>
    public bool HasCycle { get; private set; }

    /// <summary>Whether a text starts as those of Granary's and of Orleans' JSON serializers do.</summary>
    public static bool HasMarker(JsonElement value) =>
        value.ValueKind == JsonValueKind.Object && value.EnumerateObject().Take(1).Any(static first => first.Name is "$id" or "$type");

    /// <param name="value">A part of the state.</param>
    /// <param name="declared">The key of its declared type; null if that is unknown.</param>
    /// <exception cref="JsonException">It is too deep or too large, or has a reference without a target.</exception>
    public void Write(JsonElement value, string? declared)
    {
        if (json.CurrentDepth >= MaxDepth || json.BytesCommitted + json.BytesPending > MaxBytes)
        {
            throw new JsonException("The state is too deep or too large.");
        }

        declared = TypeOf(declared) is { Kind: TypeKinds.Nullable } nullable ? nullable.Item : declared;
        if (DocumentIn(value, declared) is { } document)
        {
            document.WriteTo(json);
            return;
        }

        switch (value.ValueKind)
        {
            case JsonValueKind.Object:
                WriteMarked(value, declared);
                break;
            case JsonValueKind.Array when TypeOf(declared) is { Kind: TypeKinds.Map } map && IsText(map.Key):
                WriteTextPairs(value, map);
                break;
            case JsonValueKind.Array:
                WriteItems(value, declared);
                break;
            case JsonValueKind.Number when TypeOf(declared)?.Values is { } names && NameOf(value, names) is { } name:
                json.WriteStringValue(name);
                break;
            case JsonValueKind.String when JsonMarshal.GetRawUtf8Value(value).IndexOf("\\u"u8) >= 0:
                // Many readers refuse half of a surrogate pair.
                json.WriteRawValue(Escapes().Replace(value.GetRawText(), static one => one.Groups["half"].Success ? "\uFFFD" : one.Value));
                break;
            default:
                json.WriteRawValue(JsonMarshal.GetRawUtf8Value(value), skipInputValidation: true);
                break;
        }
    }

    // A JsonElement or a JsonNode may have members with the names of markers. It is then inside a wrapper.
    private static JsonElement? DocumentIn(JsonElement value, string? declared)
    {
        var isWrapper = HasMarker(value) && value.TryGetProperty("$type", out var name) && IsDocument($"{name}");
        return isWrapper && value.TryGetProperty("$value", out var content) ? content : IsDocument(declared) && !isWrapper ? value : null;

        static bool IsDocument(string? type) => type?.StartsWith("System.Text.Json.", StringComparison.Ordinal) == true;
    }

    private static bool IsText(string? type) => type?.StartsWith("System.String,", StringComparison.Ordinal) == true;

    // A combination of flags has all their names, as in .NET. Any other number that the enum lacks stays one.
    private static string? NameOf(JsonElement value, Dictionary<string, decimal> names)
    {
        if (!value.TryGetDecimal(out var number))
        {
            return null;
        }

        if (names.FirstOrDefault(one => one.Value == number).Key is { } exact)
        {
            return exact;
        }

        var flags = names.Where(static one => one.Value > 0 && ulong.IsPow2((ulong)one.Value)).DistinctBy(static one => one.Value).ToList();
        var areFlags = flags.Count == names.Values.Distinct().Count(static one => one != 0) && number is > 0 and <= ulong.MaxValue;
        var set = areFlags ? flags.Where(one => ((ulong)number & (ulong)one.Value) != 0).OrderBy(static one => one.Value).ToList() : [];
        return areFlags && set.Sum(static one => one.Value) == number ? string.Join(", ", set.Select(static one => one.Key)) : null;
    }

    [GeneratedRegex(@", (?:Version|Culture|PublicKeyToken|Format|Comparer|Shared|Wraps|Fields|Lengths|Upgrades)=[^,\]]*")]
    private static partial Regex Annotations();

    [GeneratedRegex(@"\\ud[89ab]..\\ud[c-f]..|(?<half>\\ud[89a-f]..)|\\.", RegexOptions.IgnoreCase)]
    private static partial Regex Escapes();

    private TypeRecord? TypeOf(string? key) => key is null ? null : types.GetValueOrDefault(key);

    // Each marker counts once and only at the start, because a dictionary may have a key with the same name.
    private void WriteMarked(JsonElement value, string? declared)
    {
        var members = new Queue<JsonProperty>(value.EnumerateObject());
        if (Take("$ref") is { } reference)
        {
            WriteTarget(reference, declared);
            return;
        }

        var id = Take("$id");
        var name = Take("$type") is { } annotated ? Annotations().Replace(annotated, "") : null;
        var actual = name is null || types.ContainsKey(name) ? name : types.FirstOrDefault(one => one.Value.StoredName == name).Key;
        _open.Add(id ?? "");
        if (members.TryPeek(out var first) && first.Name is "$values" or "$value" && (id ?? name) is not null)
        {
            Write(first.Value, actual ?? declared);
        }
        else
        {
            // Earlier releases have named the type of every object, so only a record shows which ones are subtypes.
            var isOpen = TypeOf(declared)?.Kind is TypeKinds.Object or TypeKinds.Value;
            var isSubtype = name is not null && isOpen && actual != declared && TypeOf(actual)?.Kind is null or TypeKinds.Object;
            WriteMembers(members, TypeOf(actual) ?? TypeOf(declared), isSubtype ? actual ?? name : null);
        }

        _open.Remove(id ?? "");

        string? Take(string marker) =>
            members.TryPeek(out var next) && next.NameEquals(marker) && next.Value.ValueKind == JsonValueKind.String
                ? members.Dequeue().Value.GetString()
                : null;
    }

    private void WriteTarget(string id, string? declared)
    {
        if (_open.Contains(id))
        {
            HasCycle = true;
            json.WriteNullValue();
            return;
        }

        if (_targets is null)
        {
            _targets = [];
            FindTargets(root);
        }

        Write(_targets.TryGetValue(id, out var target) ? target : throw new JsonException($"No object has the $id {id}."), declared);
    }

    private void FindTargets(JsonElement value)
    {
        if (value.ValueKind == JsonValueKind.Array)
        {
            foreach (var item in value.EnumerateArray())
            {
                FindTargets(item);
            }
        }
        else if (value.ValueKind == JsonValueKind.Object && DocumentIn(value, declared: null) is null)
        {
            foreach (var (position, member) in value.EnumerateObject().Index())
            {
                if (position == 0 && member is { Name: "$id", Value.ValueKind: JsonValueKind.String })
                {
                    _targets!.TryAdd(member.Value.GetString()!, value);
                }

                FindTargets(member.Value);
            }
        }
    }

    private void WriteMembers(IEnumerable<JsonProperty> members, TypeRecord? type, string? subtype)
    {
        json.WriteStartObject();
        if (subtype is not null)
        {
            json.WriteString("@type", subtype.Split(',', '`')[0].Split('.', '+')[^1]);
        }

        foreach (var member in members)
        {
            var (name, isMap) = (member.Name, type?.Kind == TypeKinds.Map);
            if (!isMap && name == "#exact")
            {
                continue;
            }

            var known = Array.Find(type?.Members ?? [], one => one.NameInData() == name)
                ?? Array.Find(type?.Members ?? [], one => one.Name == name);

            // The fields of an application's collection class stand beside it.
            var isFields = !isMap && name.StartsWith("$fields", StringComparison.Ordinal);
            json.WritePropertyName(known?.Name ?? (isFields ? $"@{name[1..]}" : name));
            Write(member.Value, isMap ? type!.Item : known?.Type);
        }

        json.WriteEndObject();
    }

    // The serializer uses pairs if a key has the name of a marker.
    private void WriteTextPairs(JsonElement pairs, TypeRecord map)
    {
        json.WriteStartObject();
        foreach (var pair in pairs.EnumerateArray())
        {
            json.WritePropertyName($"{pair.GetProperty("Key")}");
            Write(pair.GetProperty("Value"), map.Item);
        }

        json.WriteEndObject();
    }

    private void WriteItems(JsonElement items, string? declared)
    {
        var type = TypeOf(declared);
        json.WriteStartArray();
        foreach (var item in items.EnumerateArray())
        {
            if (type is { Kind: TypeKinds.Map } && item.ValueKind == JsonValueKind.Object && item.TryGetProperty("Key", out var key))
            {
                // A dictionary whose keys are no text has pairs.
                json.WriteStartObject();
                json.WritePropertyName("Key");
                Write(key, type.Key);
                json.WritePropertyName("Value");
                Write(item.GetProperty("Value"), type.Item);
                json.WriteEndObject();
            }
            else
            {
                // An application's collection class has its items as a list, and an array of several dimensions has rows.
                var collection = type is { Kind: TypeKinds.Object } ? TypeOf(type.Item) : type;
                var isRow = item.ValueKind == JsonValueKind.Array && TypeOf(collection?.Item)?.Kind == TypeKinds.Enum;
                Write(item, isRow ? declared : collection?.Item);
            }
        }

        json.WriteEndArray();
    }
}
