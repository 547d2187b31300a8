using System.Text.Json;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.JsonNet;
using Granary.Orleans.Serialization.Values;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>A class or a struct as a JSON object of its fields.</summary>
internal sealed class ObjectCodec : TypeCodec
{
    // A read notes each member as absent, as read, or with the offset of a value that it has passed over.
    public const int Absent = 0;
    public const int IsRead = -1;

    private const int MaxMembersOnStack = 32;

    private readonly StoredMember[] _members;
    private readonly bool _isReference;
    private readonly bool _hasLogic;
    private Dictionary<string, int> _byName = [];
    private Dictionary<string, int> _byStem = [];
    private Dictionary<string, string> _stored = [];
    private HashSet<string> _removedStems = [];

    public ObjectCodec(ObjectDescription description, TypeCodecs codecs)
        : base(description.Type)
    {
        Description = description;
        Extension = JsonNetContract.ExtensionOf(description.Type, codecs);
        _members = description.Members;
        _isReference = !Type.IsValueType;
        _hasLogic = description.Creator is not null || _members.Length > description.Fields.Length
            || Array.Exists(description.Fields, static field => field.Getter is not null);
        var sample = GenericSample.StandingFor(Type) is { } type ? codecs.FieldsOf(type) : null;
        UseStoredNames(sample?._stored ?? [], sample?._removedStems ?? []);
    }

    public ObjectDescription Description { get; }

    public override IEnumerable<TypePart> Parts => Description.Parts;

    /// <summary>The dictionary that takes unknown members, or null.</summary>
    private ExtensionMembers? Extension { get; }

    /// <summary>Sets the names that members have had. It runs before the first read.</summary>
    /// <param name="stored">By a member's current name, the one in the text if that differs.</param>
    /// <param name="removed">The names of the members that the next write drops.</param>
    public void UseStoredNames(Dictionary<string, string> stored, IEnumerable<string> removed)
    {
        Dictionary<string, int> byName = [];
        Dictionary<string, int> byStem = [];
        var members = _members.Index().OrderBy(static one => one.Item is ShownProperty).ToList();
        foreach (var (index, member) in members.Where(one => stored.ContainsKey(one.Item.Name)))
        {
            member.StoreAs(stored[member.Name]);
            byName.TryAdd(stored[member.Name], index);
            byStem.TryAdd(TypeFields.Stem(stored[member.Name]), index);
        }

        // An upgrade or a correction may use the current name.
        foreach (var (index, member) in members)
        {
            byName.TryAdd(member.Name, index);
            byName.TryAdd((member as StoredField)?.OwnName ?? member.Name, index);
            byStem.TryAdd(TypeFields.Stem(member.Name), index);
        }

        (_byName, _byStem, _stored, _removedStems) = (byName, byStem, stored, [.. removed.Select(TypeFields.Stem)]);
    }

    public override void Write(StateWriter writer, object value, in Slot slot)
    {
        if (!_isReference || !writer.TryWriteReference(value, this, slot))
        {
            WriteMembers(writer, value, _isReference ? value : null, slot);
        }
    }

    public void WriteMembers(StateWriter writer, object value, object? identity, in Slot slot)
    {
        // A constructor that throws would fail every read.
        _ = Description.Template;
        Description.Callbacks.OnSerializing?.Invoke(value);
        writer.IsCertain &= !Description.Callbacks.RunAfterRead && Extension is null;

        var written = writer.Begin(identity, Type, slot, isArray: false);
        if (identity is not null && !writer.IsAtRoot)
        {
            writer.Shared.Objects?.Add(identity);
        }

        var (field, deferred, wasInObject, wasHidden) = (writer.Field, writer.Deferred, writer.IsInObject, writer.IsHidden);
        (writer.Deferred, writer.IsInObject) = (null, true);
        foreach (var member in _members)
        {
            member.Write(writer, value);
        }

        Extension?.Write(writer, value);
        (writer.IsAtRoot && writer.OfRoot?.Owner == Type ? writer.OfRoot : UnknownMembers.Of(identity))?.Write(writer);
        if (writer.Deferred is { } collections && !writer.SkipsHidden)
        {
            writer.IsHidden = true;
            OwnCollectionCodec.WriteDeferred(writer, collections);
        }

        (writer.Field, writer.Deferred, writer.IsInObject, writer.IsHidden) = (field, deferred, wasInObject, wasHidden);
        writer.End(written);
        Description.Callbacks.OnSerialized?.Invoke(value);
    }

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial)
    {
        if (json.TokenType != JsonTokenType.StartObject && header.Id is null && header.TypeName is null)
        {
            // The type may have been a string or a number, and have a conversion from that.
            return json.TokenType == JsonTokenType.StartArray
                ? throw new FormatException("It needs a JSON object, but has an array.")
                : ConvertedCodec.Read(reader, reader.TakeText(ref json, header), Type);
        }

        var instance = Description.Create();
        reader.Register(header.Id, instance, header.Start);
        if (_isReference)
        {
            reader.Objects.Add(instance);
        }

        Description.Callbacks.OnDeserializing?.Invoke(instance);

        var outer = reader.Field;
        Span<int> found = _members.Length <= MaxMembersOnStack ? stackalloc int[_members.Length] : new int[_members.Length];
        List<(string Name, int Offset)>? unknown = null;
        var fields = ReadMembers(ref json, reader, instance, found, ref unknown);
        if (fields < Description.Fields.Length || (_hasLogic && Description.HasExcludedFields) || reader.Skipped is not null)
        {
            new ObjectCompletion(Description, reader, instance, found.ToArray()).Run();
        }

        reader.Field = outer;
        if (unknown is not null)
        {
            Keep(reader, instance, unknown);
        }

        Description.Inherited?.Complete(reader, instance, hasFields: true);
        Description.Callbacks.EndRead(reader, instance);
        return instance;
    }

    // Returns how many fields it has read.
    private int ReadMembers(
        ref Utf8JsonReader json, StateReader reader, object instance, scoped Span<int> found, ref List<(string Name, int Offset)>? unknown)
    {
        // Json.NET's text names no comparer, so a collection must wait for the constructor that gives it one.
        var defersCollections = reader.HasProperties && Description.Creator is not null;
        var (count, expected) = (0, 0);
        while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
        {
            var isExpected = expected < _members.Length && json.ValueSpan.SequenceEqual(_members[expected].EncodedName.EncodedUtf8Bytes);
            var name = isExpected ? _members[expected].Name : json.GetString()!;
            var index = isExpected ? expected : _byName.GetValueOrDefault(name, -1);
            json.Read();
            if (index < 0)
            {
                PassOver(ref json, reader, name, found, ref unknown);
                continue;
            }

            expected = index + 1;
            if (_members[index] is not StoredField field || (defersCollections && field.Codec is CollectionCodec))
            {
                found[index] = reader.OffsetOf(json);
                json.Skip();
            }
            else if (found[index] == IsRead && name != field.OwnName && !reader.HasProperties)
            {
                reader.Skipped?.Add(new SkippedMember(reader.OffsetOf(json), IsComputed: true));
                json.Skip();
            }
            else if (TryReadField(ref json, reader, instance, field))
            {
                count += found[index] == IsRead ? 0 : 1;
                found[index] = IsRead;
            }
        }

        return count;
    }

    private static bool TryReadField(ref Utf8JsonReader json, StateReader reader, object instance, StoredField field)
    {
        reader.Field = field;
        if (field.Visible?.IsSet == true || field.Codec is ScalarCodec || !reader.IsOfOrleans)
        {
            field.Set(instance, reader.Read(ref json, field.Codec, field.InitialIn(instance)));
            return true;
        }

        var start = json;
        try
        {
            field.Set(instance, reader.Read(ref json, field.Codec, field.InitialIn(instance)));
            return true;
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            // Orleans has never read this member, so its application has lived without it.
            json = start;
            reader.Skipped?.Add(new SkippedMember(reader.OffsetOf(json), IsComputed: false));
            json.Skip();
            return false;
        }
    }

    // A name may differ in case, or belong to a field or property that the class has replaced with the other.
    private void PassOver(
        ref Utf8JsonReader json, StateReader reader, string name, scoped Span<int> found, ref List<(string Name, int Offset)>? unknown)
    {
        var offset = reader.OffsetOf(json);
        json.Skip();
        var stem = TypeFields.Stem(name);
        if (_byStem.TryGetValue(stem, out var index) && found[index] == Absent && !Description.IsIgnored(name))
        {
            found[index] = offset;
            return;
        }

        var isMarker = name.StartsWith("$fields", StringComparison.Ordinal) || (Extension is null && name.StartsWith('$'));
        var isDropped = isMarker || _removedStems.Contains(stem) || (Extension is null && Description.IsExcluded(name));
        if (!isDropped)
        {
            (unknown ??= []).Add((name, offset));
        }

        if (isDropped || Extension is null)
        {
            reader.Skipped?.Add(new SkippedMember(offset, IsComputed: false));
        }
    }

    private void Keep(StateReader reader, object instance, List<(string Name, int Offset)> unknown)
    {
        if (Extension is not null)
        {
            Extension.Add(reader, instance, unknown);
            return;
        }

        foreach (var (name, offset) in unknown)
        {
            reader.Keep(instance, name, offset);
        }
    }
}
