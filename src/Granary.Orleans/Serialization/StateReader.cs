using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.RegularExpressions;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.Objects;
using Granary.Orleans.Serialization.Values;

namespace Granary.Orleans.Serialization;

/// <summary>One read of a state. It reads each value's markers, chooses its codec, and resolves references.</summary>
/// <remarks>The target of a reference may lie ahead, or in a member that the read passes over. It is then found by its offset.</remarks>
internal sealed partial class StateReader
{
    private static readonly JsonReaderOptions Options = new() { MaxDepth = int.MaxValue, AllowTrailingCommas = true };

    private readonly ReadOnlyMemory<byte> _text;
    private Dictionary<string, (object? Value, int Start)>? _values;
    private Dictionary<string, int>? _targets;
    private List<Action>? _repairs;
    private UnknownText? _unknown;

    // Why a write would lose unknown members.
    private string? _obstacle;

    // The offset at which the current Utf8JsonReader has started.
    private int _origin;
    private int _depth;

    private StateReader(StateType state, ReadOnlyMemory<byte> text, List<SkippedMember>? skipped)
    {
        State = state;
        Skipped = skipped;
        _text = text;
    }

    public StateType State { get; }

    public Memos Memos => field ??= new();

    /// <summary>Collects the members that the read passes over, if the caller has asked for them.</summary>
    public List<SkippedMember>? Skipped { get; }

    /// <summary>Whether the text has the properties of its objects, as those of Orleans and of earlier releases do.</summary>
    public bool HasProperties { get; private set; } = true;

    /// <summary>Whether the writer has never read the members without a public setter, so that they may hold anything.</summary>
    public bool IsOfOrleans => HasProperties && _text.Span[^1] != '\n';

    /// <summary>The objects of classes that the read has created.</summary>
    public List<object> Objects { get; } = [];

    /// <summary>The field that is being read, for errors.</summary>
    public StoredField? Field { get; set; }

    /// <summary>How many references have been resolved. Their targets may be incomplete until the read ends.</summary>
    public int References { get; private set; }

    public static object? Read(StateType state, ReadOnlyMemory<byte> text, List<SkippedMember>? skipped)
    {
        skipped?.Clear();
        var reader = new StateReader(state, text, skipped);
        try
        {
            var json = new Utf8JsonReader(text.Span, Options);
            json.Read();
            var value = json.TokenType == JsonTokenType.Null ? null : reader.Read(ref json, state.Root);

            // Throws if anything follows.
            json.Read();
            reader._repairs?.ForEach(static repair => repair());
            reader.AttachTo(value);
            return value;
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            var place = reader.Field?.Label ?? TypeOrigin.ShortName(state.Type);
            throw new InvalidOperationException($"{place} cannot be read: {failure.Message}", failure);
        }
    }

    /// <summary>Reads from a value's first token to its last.</summary>
    public object? Read(ref Utf8JsonReader json, TypeCodec declared, object? initial = null)
    {
        if (json.TokenType == JsonTokenType.Null)
        {
            return declared.ReadNull(ref json, this);
        }

        if (json.TokenType is not (JsonTokenType.StartObject or JsonTokenType.StartArray))
        {
            return declared.Read(ref json, this, default, initial);
        }

        LargeStack.Check(++_depth);
        declared = (declared as NullableCodec)?.Underlying ?? declared;
        var hasMarkers = json.TokenType == JsonTokenType.StartObject && !declared.ReadsMarkers && Next(json).StartsWith("\"$"u8);
        var value = hasMarkers ? ReadMarked(ref json, declared, initial) : declared.Read(ref json, this, default, initial);
        _depth--;
        return value;
    }

    /// <summary>Reads the value that starts at an offset.</summary>
    public object? ReadAt(int offset, TypeCodec declared, object? initial = null)
    {
        var outer = _origin;
        _origin = offset;
        try
        {
            var json = new Utf8JsonReader(_text.Span[offset..], Options);
            json.Read();
            return Read(ref json, declared, initial);
        }
        finally
        {
            _origin = outer;
        }
    }

    public int OffsetOf(in Utf8JsonReader json) => _origin + (int)json.TokenStartIndex;

    /// <summary>Moves to the end of a value, and returns its text. If markers have been read, the header says where it starts.</summary>
    public ReadOnlyMemory<byte> TakeText(ref Utf8JsonReader json, in Header header)
    {
        var hasMarkers = header.Id is not null || header.TypeName is not null;
        var start = hasMarkers ? header.Start : OffsetOf(json);
        if (hasMarkers)
        {
            SkipMembers(ref json);
        }
        else
        {
            json.Skip();
        }

        return _text[start..(_origin + (int)json.BytesConsumed)];
    }

    /// <summary>If the next member has a name, such as <c>"$values"</c> with its quotes, moves to the first token of its value.</summary>
    public bool TryEnter(ref Utf8JsonReader json, ReadOnlySpan<byte> quotedName) =>
        Next(json).StartsWith(quotedName) && json.Read() && json.Read();

    /// <summary>Moves from the last token of a member to the end of its object.</summary>
    public static void SkipMembers(ref Utf8JsonReader json)
    {
        while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
        {
            json.Skip();
        }
    }

    /// <summary>Passes over the items that only Json.NET needs, because an annotation says where the collection is.</summary>
    public void SkipCopy(ref Utf8JsonReader json, in Header header)
    {
        Skipped?.Add(new SkippedMember(header.Start, IsComputed: true));
        SkipMembers(ref json);
    }

    public void Register(string? id, object? value, int start)
    {
        if (id is not null)
        {
            (_values ??= [])[id] = (value, start);
        }
    }

    public bool TryFind(string id, out object? value)
    {
        var found = default((object? Value, int Start));
        var isKnown = _values?.TryGetValue(id, out found) == true;
        References += isKnown ? 1 : 0;
        value = found.Value;
        return isKnown;
    }

    public object? Resolve(string id, TypeCodec declared, object? initial = null)
    {
        if (!TryFind(id, out var value))
        {
            References++;
            value = ReadAt(TargetOf(id), declared, initial);
        }

        return value is null || declared.Type.IsInstanceOfType(value)
            ? value
            : throw new FormatException($"The $ref {id} points to a {value.GetType()}, which is no {declared.Type}.");
    }

    /// <summary>Keeps a member that an object's class lacks for the next write.</summary>
    public void Keep(object instance, string name, int offset)
    {
        var value = ElementAt(offset);
        var hasFieldsElsewhere = JsonMarshal.GetRawUtf8Value(value).IndexOf(", Fields="u8) >= 0 && FieldsElsewhere().IsMatch($"{value}");
        if (instance is not ValueType && !hasFieldsElsewhere)
        {
            UnknownMembers.AddTo(instance).Add(name, value, _unknown ??= new UnknownText(this));
        }
        else if (!HasProperties)
        {
            _obstacle ??= UnknownMembers.RefusalOf(instance.GetType(), name);
        }
    }

    /// <summary>Returns the text of the object that has an ID.</summary>
    public JsonElement DefinitionOf(string id) => ElementAt(TargetOf(id));

    /// <summary>Runs an action when all objects are complete.</summary>
    public void Repair(Action action) => (_repairs ??= []).Add(action);

    [GeneratedRegex($"\"\\$type\":\\s*\"[^\"]*, {Header.Fields}=[0-9]")]
    private static partial Regex FieldsElsewhere();

    // A write learns from the root what it must do for the unknown members of the other objects.
    private void AttachTo(object? root)
    {
        if (_obstacle is not null)
        {
            UnknownMembers.AddTo(root is null or ValueType ? throw new FormatException(_obstacle) : root).Obstacle = _obstacle;
        }

        // Orleans and earlier releases have left the members of removed properties behind, which must not stop a write.
        if (_unknown is not null && !HasProperties && root is not (null or ValueType))
        {
            UnknownMembers.AddTo(root).Nested = new NestedObjects(Objects.FindAll(one => one != root));
        }
    }

    private int TargetOf(string id) => (_targets ??= FindTargets()).GetValueOrDefault(id, -1) is >= 0 and var start
        ? start
        : throw new FormatException($"Not exactly one object has the $id {id}.");

    private JsonElement ElementAt(int offset)
    {
        var json = new Utf8JsonReader(_text.Span[offset..], Options);
        return JsonElement.ParseValue(ref json);
    }

    private ReadOnlySpan<byte> Next(in Utf8JsonReader json) => _text.Span[(_origin + (int)json.BytesConsumed)..].TrimStart(", \t\r\n"u8);

    // Each marker counts once, so a dictionary in Json.NET's text may start with a key of the same name.
    private object? ReadMarked(ref Utf8JsonReader json, TypeCodec declared, object? initial)
    {
        var start = OffsetOf(json);
        if (TryEnter(ref json, "\"$ref\""u8))
        {
            var target = json.GetString()!;
            SkipMembers(ref json);
            return Resolve(target, declared, initial);
        }

        var id = TryEnter(ref json, "\"$id\""u8) ? json.GetString() : null;
        var named = TryEnter(ref json, "\"$type\""u8) ? State.Names.Read(ref json) : default;
        var header = named with { Start = start, Id = id };
        if (start == _text.Span.IndexOf((byte)'{') && header.Find(Header.Format) is { } format)
        {
            HasProperties = false;
            if (format != "2")
            {
                throw new FormatException($"It has the format {format} of a later release. Upgrade Granary.Orleans.");
            }

            if (StateUpgrade.VersionOf(header) is var version && version > State.Version)
            {
                throw new FormatException(
                    $"It has been upgraded to version {version}, and this silo knows version {State.Version}. Deploy a release that has " +
                    $"that call of AddGranaryUpgrade<{TypeOrigin.ShortName(State.Type)}>.");
            }
        }

        if (id is not null && _values?.TryGetValue(id, out var known) == true)
        {
            SkipMembers(ref json);
            References++;
            return known.Start == start || known.Start < 0 ? known.Value : throw new FormatException($"Two objects have the $id {id}.");
        }

        return CodecOf(header, declared).Read(ref json, this, header, initial);
    }

    private TypeCodec CodecOf(in Header header, TypeCodec declared)
    {
        if (header.TypeName is not { } name)
        {
            return declared;
        }

        // Json.NET names a nullable struct as such.
        var type = State.Names.Find(name, declared.Type) is { } named ? Nullable.GetUnderlyingType(named) ?? named : null;
        var codec = type == declared.Type ? declared : null;
        codec ??= type is null || type.ContainsGenericParameters ? null : State.Codecs.OfValue(type);
        var fits = codec is not null && declared.Type.IsAssignableFrom(codec.DefaultType);
        if (fits && State.Allows(codec!.DefaultType, declared.Type))
        {
            return codec;
        }

        // The items are all that a collection has, unless it has fields. Json.NET has even named the iterators of LINQ.
        var isCollection = type is null || type.IsAssignableTo(typeof(System.Collections.IEnumerable));
        if (declared is CollectionCodec && isCollection && header.Find(Header.Fields) is null)
        {
            return declared;
        }

        throw new FormatException(type switch
        {
            null => $"The type '{name}' does not exist. Restore it, or correct the stored name.",
            _ when !fits => $"The text has a {type}, which is no {declared.Type}. Restore the member's type, or correct the text.",
            _ => $"The type {type} is not allowed. Mark it with [GenerateSerializer], or declare the member with it.",
        });
    }

    private Dictionary<string, int> FindTargets()
    {
        Dictionary<string, int> targets = [];
        var json = new Utf8JsonReader(_text.Span, Options);
        var start = -1;
        while (json.Read())
        {
            var isId = start >= 0 && json.TokenType == JsonTokenType.PropertyName && json.ValueSpan.SequenceEqual("$id"u8);
            if (isId && json.Read() && json.TokenType == JsonTokenType.String && !targets.TryAdd(json.GetString()!, start))
            {
                targets[json.GetString()!] = -1;
            }

            start = json.TokenType == JsonTokenType.StartObject ? (int)json.TokenStartIndex : -1;
        }

        return targets;
    }
}

/// <summary>A member of a text whose value a read has not used.</summary>
/// <param name="Offset">Where its value starts.</param>
/// <param name="IsComputed">Whether its value follows from other members. Otherwise its class has no such member.</param>
internal readonly record struct SkippedMember(int Offset, bool IsComputed)
{
    /// <summary>If the read has taken the value, but it is none of its type: what that type takes.</summary>
    public string? Expected { get; init; }

    /// <summary>If the read has taken it for another value: the JSON of that one.</summary>
    public string? ReadAs { get; init; }
}
