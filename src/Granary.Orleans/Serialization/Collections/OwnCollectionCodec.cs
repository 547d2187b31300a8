using System.Collections;
using System.Reflection;
using System.Text.Json;
using Granary.Orleans.Serialization.Objects;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>A collection class of the application, which may have fields besides its items.</summary>
/// <remarks>
/// Json.NET reads only a list of its items, with no member beside them. So if the items are not all that it has, its fields are an
/// additional member of the enclosing object, and the items refer to that.
/// </remarks>
internal sealed class OwnCollectionCodec : TypeCodec
{
    private const string Here = "here";

    private readonly ObjectDescription _description;
    private readonly ObjectCodec _fields;
    private readonly TypeCodecs _codecs;
    private readonly Type _items;

    // Json.NET fills the collection through one of these, and can read it only if there is one.
    private readonly bool _hasAdd;
    private readonly ConstructorInfo? _withItems;

    public OwnCollectionCodec(ObjectDescription description, TypeCodecs codecs)
        : base(description.Type)
    {
        _description = description;
        _fields = new ObjectCodec(description, codecs);
        _codecs = codecs;
        _items = description.Inherited?.Type ?? CollectionCodecs.ItemsInterfaceOf(Type);
        _hasAdd = description.HasDefaultConstructor && Type.IsAssignableTo(typeof(ICollection<>).MakeGenericType(Items.ItemType));
        _withItems = Array.Find(Type.GetConstructors(), one => one.GetParameters() is [var only] && TakesItems(only.ParameterType));

        bool TakesItems(Type parameter) => parameter != typeof(object) && parameter.IsAssignableFrom(Items.DefaultType);
    }

    public ObjectDescription Description => _description;

    public override IEnumerable<TypePart> Parts => [.. _fields.Parts, new TypePart(Items, IsRequired: false)];

    /// <summary>The codec of its fields.</summary>
    public ObjectCodec Fields => _fields;

    public CollectionCodec Items => (CollectionCodec)_codecs.Of(_items);

    private bool HasOnlyItems => _description is { Inherited: not null, Fields.Length: 1 };

    /// <summary>Its base class, or its only field that can have the items; otherwise null.</summary>
    private StoredField? Holder => _description.Inherited ?? (Array.FindAll(_description.Fields, MayHoldItems) is [var only] ? only : null);

    /// <summary>Writes the fields of the collections that the members of an object have.</summary>
    public static void WriteDeferred(StateWriter writer, List<object> collections)
    {
        foreach (var collection in collections.Where(one => !writer.Shared.IsWritten(one)))
        {
            writer.Json.WritePropertyName($"$fields{writer.Shared.Reserve(collection)}");
            writer.Write(collection, writer.State.Codecs.Of(collection.GetType()));
        }
    }

    public override void Write(StateWriter writer, object value, in Slot slot)
    {
        if (_description.Inherited?.WouldLoseComparer(value) == true)
        {
            throw writer.Refusal($"{Type.Name} has a comparer of its own. Pass that in a constructor without parameters.");
        }

        Items.RequireHashCodes(writer, value);
        writer.IsCertain &= !_description.Callbacks.RunAfterRead;
        if (HasOnlyItems)
        {
            // Json.NET reads a reference only to a collection that it can create empty.
            if (!_hasAdd || !writer.TryWriteReference(value, this, slot))
            {
                Items.WriteItems(writer, value, Type, _hasAdd ? value : null, slot with { Field = _description.Inherited });
            }
        }
        else if (!writer.Shared.IsWritten(value) && Flatten(writer, value) is { } items)
        {
            ((CollectionCodec)Holder!.Codec).WriteItems(writer, items, Type, identity: null, slot with { Field = Holder });
        }
        else if (writer.IsInObject && !writer.IsHidden && (_hasAdd || _withItems is not null))
        {
            (writer.Deferred ??= []).Add(value);
            var fields = Header.Annotation(Header.Fields, writer.Shared.Reserve(value));
            Items.WriteItems(writer, Items.Copy(value), Type, identity: null, slot.With(fields) with { Field = _description.Inherited });
        }
        else if (!writer.TryWriteReference(value, this, slot))
        {
            _fields.WriteMembers(writer, value, value, slot.With(Header.Annotation(Header.Fields, Here)));
        }
    }

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial)
    {
        var fields = header.Find(Header.Fields);
        if (fields == Here)
        {
            return _fields.Read(ref json, reader, header, initial);
        }

        if (fields is not null)
        {
            reader.SkipCopy(ref json, header);
            return reader.Resolve(fields, this);
        }

        var collection = _description.Create();
        reader.Register(header.Id, collection, header.Start);
        _description.Callbacks.OnDeserializing?.Invoke(collection);

        // The ID belongs to the collection, and not to the copy of its items.
        var withoutId = header with { Id = null, TypeName = header.TypeName ?? header.Id };
        var runsCode = reader.HasProperties && (_hasAdd || _withItems is not null);
        object? held = null;
        if (Holder is { } holder && (!runsCode || (holder is InheritedItems && _hasAdd)))
        {
            held = holder.Codec.Read(ref json, reader, withoutId, holder.InitialIn(collection));
            holder.Set(collection, held);
        }
        else
        {
            Add(collection, Items.Read(ref json, reader, withoutId, initial: null)!);
        }

        if (held is not null)
        {
            _description.Inherited?.Complete(reader, collection, hasFields: !reader.HasProperties);
        }

        _description.Callbacks.EndRead(reader, collection);

        // The items may depend on a field that the text lacks, such as a count.
        var isGuess = reader.HasProperties && _description.Inherited is null;
        if (isGuess && held is IEnumerable items && CountOf(items) != CountOf((IEnumerable)collection))
        {
            throw LacksFields();
        }

        return collection;

        static int CountOf(IEnumerable all) => all.Cast<object>().Count();
    }

    private FormatException LacksFields() => new($"The text has only the items of {Type}. Give it a constructor for them.");

    private bool MayHoldItems(StoredField field) =>
        field.Codec is CollectionCodec codec && codec.ItemType == Items.ItemType && codec.IsMap == Items.IsMap;

    // Returns the collection with the items if they are all that the object has. Outside of any object, fields have no other place.
    private object? Flatten(StateWriter writer, object value)
    {
        var others = _description.Fields.Where(one => one != Holder);
        var hasNothingElse = others.All(one => !writer.IsInObject && one.IsDefault(one.Get(value)) && one.IsDefault(one.Initial));
        var needsCreator = _description.HasExcludedFields && !_description.HasDefaultConstructor;
        if (!hasNothingElse || needsCreator || Holder is not { Codec: CollectionCodec { TakesId: true } codec, Problem: null } holder)
        {
            return null;
        }

        var items = holder.Get(value);
        var isSame = items?.GetType() == codec.DefaultType && GetterProbe.HaveSameItems((IEnumerable)items, (IEnumerable)value);
        return isSame && (_hasAdd || _withItems is not null) && writer.Shared.TryFlatten(value, items!) ? items : null;
    }

    private void Add(object collection, object items)
    {
        if (_hasAdd)
        {
            Items.Fill(collection, items);
            return;
        }

        var constructor = _withItems ?? throw LacksFields();
        constructor.Invoke(collection, BindingFlags.DoNotWrapExceptions, binder: null, [items], culture: null);
    }
}
