using System.Buffers;
using System.Text.Encodings.Web;
using System.Text.Json;
using Granary.Orleans.Serialization.Collections;
using Granary.Orleans.Serialization.Objects;
using Granary.Orleans.Serialization.Values;

namespace Granary.Orleans.Serialization;

/// <summary>One write of a state. It chooses each value's codec, and writes the markers around it.</summary>
internal sealed class StateWriter
{
    /// <summary>The most objects and collections that may lie inside each other.</summary>
    public const int MaxDepth = 10_000;

    // Ends an endless enumeration. The storage has a lower limit of its own.
    private const int MaxBytes = 512 << 20;
    private const int MaxKeptBytes = 256 << 10;

    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _spareBuffer;

    private readonly ArrayBufferWriter<byte> _buffer;
    private int _depth;

    private StateWriter(StateType state, ArrayBufferWriter<byte> buffer, Utf8JsonWriter json, SharedValues shared)
    {
        State = state;
        Json = json;
        Shared = shared;
        _buffer = buffer;
    }

    public StateType State { get; }

    public Memos Memos => field ??= new();

    public Utf8JsonWriter Json { get; }

    public SharedValues Shared { get; }

    /// <summary>The field that is being written, for errors.</summary>
    public StoredField? Field { get; set; }

    /// <summary>Whether Json.NET passes over the place that is being written.</summary>
    public bool IsHidden { get; set; }

    /// <summary>Whether this write leaves out those places, because it only looks for the objects in the others.</summary>
    public bool SkipsHidden { get; private init; }

    /// <summary>False if only a read can show that the text is readable.</summary>
    public bool IsCertain { get; set; } = true;

    /// <summary>The collections whose fields the innermost object has yet to write, or null.</summary>
    public List<object>? Deferred { get; set; }

    public bool IsInObject { get; set; }

    /// <summary>The unknown members of the root, which may be those of an object that it has replaced.</summary>
    public UnknownMembers? OfRoot { get; private init; }

    /// <summary>Whether the innermost object that has begun is the state itself.</summary>
    public bool IsAtRoot => _depth == 1;

    private int Position => _buffer.WrittenCount + Json.BytesPending;

    public static (byte[] Text, bool IsCertain) Write(StateType state, object? value, UnknownMembers? unknown)
    {
        if (unknown?.Nested is { } nested)
        {
            var listing = new SharedValues(state.Names, visible: null, mayFlatten: false) { Objects = [] };
            Write(state, value, unknown, listing, skipsHidden: false);
            if (UnknownMembers.Of(nested.Follow(listing.Objects, state.Codecs)) is { } lost)
            {
                throw new InvalidOperationException($"The state {state.Type} was not saved, because a record was replaced. {lost.Refusal}");
            }
        }

        var shared = new SharedValues(state.Names, visible: null, mayFlatten: true);
        var written = Write(state, value, unknown, shared, skipsHidden: false);
        var mayFlatten = !shared.HasReferenceToFlattened;
        if (!mayFlatten)
        {
            shared = new SharedValues(state.Names, visible: null, mayFlatten);
            written = Write(state, value, unknown, shared, skipsHidden: false);
        }

        if (!shared.HasReferenceIntoHidden)
        {
            shared.Release();
            return written;
        }

        // Json.NET would miss the target of a reference. So the hidden places refer to such objects, even ahead.
        var visible = new SharedValues(state.Names, visible: null, mayFlatten);
        Write(state, value, unknown, visible, skipsHidden: true);
        return (Write(state, value, unknown, new SharedValues(state.Names, visible, mayFlatten), skipsHidden: false).Text, false);
    }

    public void Write(object? value, TypeCodec declared, StoredField? field = null)
    {
        if (value is null)
        {
            Json.WriteNullValue();
        }
        else if (declared.IsExact)
        {
            declared.Write(this, value, new Slot(declared, IsTyped: false, field));
        }
        else
        {
            var codec = CodecOf(value, declared);
            codec.Write(this, value, new Slot(declared, codec.Type != declared.DefaultType && codec != declared, field));
        }
    }

    /// <summary>Writes a reference if the object has its text elsewhere.</summary>
    public bool TryWriteReference(object value, TypeCodec codec, in Slot slot)
    {
        if (Shared.ReferenceTo(value, IsHidden, needsType: slot.Declared != codec) is not { } id)
        {
            return false;
        }

        WriteReference(id);
        return true;
    }

    public void WriteReference(string id)
    {
        Json.WriteStartObject();
        Json.WriteString("$ref"u8, id);
        Json.WriteEndObject();
    }

    /// <summary>Starts an object or an array.</summary>
    /// <param name="identity">The object to which references may point, or null.</param>
    /// <param name="type">Its type.</param>
    /// <param name="slot">Its place.</param>
    /// <param name="isArray">Whether items without names follow.</param>
    public WrittenValue Begin(object? identity, Type type, in Slot slot, bool isArray)
    {
        LargeStack.Check(++_depth);
        if (_depth > MaxDepth)
        {
            throw Refusal($"It lies within more than {MaxDepth} objects and collections. Keep them in a list, and link them by IDs.");
        }

        var written = Shared.Define(identity, type, IsHidden);
        written.IsArray = isArray;
        written.NeedsType |= slot.Declared.Type != type;
        if (isArray && !slot.IsTyped)
        {
            Json.WriteStartArray();
            written.Start = Position - 1;
            return written;
        }

        Json.WriteStartObject();
        written.Start = Position - 1;
        if (slot.IsTyped)
        {
            Json.WriteString("$type"u8, State.Names.Of(type) + slot.Annotations);
            written.TypeEnd = Position - 1;
        }

        if (isArray)
        {
            Json.WriteStartArray("$values"u8);
        }

        return written;
    }

    public void End(WrittenValue written)
    {
        if (written.IsArray)
        {
            Json.WriteEndArray();
        }

        if (!written.IsArray || written.TypeEnd > 0)
        {
            Json.WriteEndObject();
        }

        written.End = Position;
        _depth--;
    }

    /// <summary>Starts an object that gives a type to a value without members, which must follow.</summary>
    public void BeginWrapper(Type type)
    {
        Json.WriteStartObject();
        Json.WriteString("$type"u8, State.Names.Of(type));
        Json.WritePropertyName("$value"u8);
    }

    public void CheckSize(long items)
    {
        if (Position > MaxBytes || items > MaxBytes / 2)
        {
            throw Refusal($"The state has more than {MaxBytes >> 20} MiB. Make it smaller.");
        }
    }

    public InvalidOperationException Refusal(string reason)
    {
        var place = Field?.Label ?? TypeOrigin.ShortName(State.Type);
        return new InvalidOperationException($"The state {State.Type} was not saved, because {place} cannot be stored. {reason}");
    }

    private static (byte[] Text, bool IsCertain) Write(
        StateType state, object? value, UnknownMembers? unknown, SharedValues shared, bool skipsHidden)
    {
        // A converter or a getter may write another state meanwhile.
        var buffer = _spareBuffer ?? new ArrayBufferWriter<byte>(4096);
        _spareBuffer = null;
        var options = new JsonWriterOptions
        {
            Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
            Indented = state.Codecs.Settings.IsIndented,
            MaxDepth = int.MaxValue,
            SkipValidation = true,
        };
        using var json = new Utf8JsonWriter(buffer, options);
        var writer = new StateWriter(state, buffer, json, shared) { SkipsHidden = skipsHidden, OfRoot = unknown };
        writer.WriteRoot(value);
        json.Flush();
        var text = shared.Complete(buffer.WrittenSpan);
        buffer.ResetWrittenCount();
        _spareBuffer = buffer.Capacity <= MaxKeptBytes ? buffer : null;
        return (text, writer.IsCertain);
    }

    // An index finds the type of a state that no grain class of its silo declares in the text.
    private void WriteRoot(object? value)
    {
        var declared = State.Root is NullableCodec nullable ? nullable.Underlying : State.Root;
        var takesMarkers = !declared.IsExact || State.Version > 0 || declared is ObjectCodec or CollectionCodec or OwnCollectionCodec;
        if (value is null || !takesMarkers)
        {
            Write(value, State.Root);
            return;
        }

        var codec = CodecOf(value, declared);
        RequireAllowed(codec.DefaultType, declared);
        codec.Write(this, value, new Slot(declared, IsTyped: true, Field: null) { Annotations = State.RootAnnotations });
    }

    private TypeCodec CodecOf(object value, TypeCodec declared)
    {
        var type = value.GetType();
        if (type == declared.Type)
        {
            return declared;
        }

        var codec = State.Codecs.OfValue(type);
        var isStandIn = codec.Type != type && codec.Type.IsInterface;
        var isEmptyArray = value is Array { Length: 0 } && declared is CollectionCodec { IsReadOnlyInterface: true };
        if ((isStandIn || isEmptyArray) && declared is CollectionCodec)
        {
            return declared;
        }

        if (!declared.Type.IsAssignableFrom(codec.DefaultType))
        {
            throw Refusal($"{type} is private to its library. Copy it into a public type.");
        }

        if (codec.DefaultType != declared.DefaultType)
        {
            RequireAllowed(codec.DefaultType, declared);
        }

        return codec;
    }

    private void RequireAllowed(Type type, TypeCodec declared)
    {
        if (!State.Allows(type, declared.Type))
        {
            var remedy = !TypeOrigin.IsFramework(type) || type.IsGenericType || type.IsArray
                ? "Mark the type with [GenerateSerializer], declare the member with that type"
                : type.IsVisible ? "Declare the member with that type" : "The type is private to .NET. Store its data in a record";
            throw Refusal($"It has a value of the type {type}, which the state does not declare and Orleans does not allow. " +
                $"{remedy}, or exclude it with [JsonIgnore].");
        }

        if (State.Names.IsRenamed(type) && State.Names.Find(State.Names.Of(type), declared.Type) is var read && read != type)
        {
            throw Refusal($"{type} is stored under its earlier name, which {read} has now. Give that class another name.");
        }
    }
}
