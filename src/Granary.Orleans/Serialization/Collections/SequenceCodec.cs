using System.Collections;
using System.Text.Json;
using Granary.Orleans.Serialization.Values;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>A collection as a JSON array of its items.</summary>
internal class SequenceCodec<T>(Type declared, Type created, CollectionKind<T> kind, TypeCodecs codecs) : CollectionCodec(declared, created)
{
    private const string ItemsName = "Items";

    // Json.NET takes a priority queue and a Memory<T> for objects, and fails on an array. Only the former has had its items in the text.
    private readonly bool _isObject = !created.IsAssignableTo(typeof(IEnumerable));
    private readonly object? _defaultComparer = Comparers.DefaultOf(kind.ComparerType);

    /// <summary>Whether no two items may be equal.</summary>
    public bool HasKeys { get; init; } = kind.ComparerType is not null;

    public override Type ItemType => typeof(T);

    public override Type? ComparerType => kind.ComparerType;

    public override bool IsMutable => kind.Fill is not null && !DefaultType.IsArray;

    public override bool TakesId => kind.TakesId;

    public override IEnumerable<TypePart> Parts => [new TypePart(Item)];

    protected TypeCodecs Codecs => codecs;

    /// <summary>The codec of what the collection compares.</summary>
    protected virtual TypeCodec Key => Item;

    private TypeCodec Item => field ??= codecs.Of(typeof(T));

    // The place of such a key in its collection depends on fields, which may change, or be read later.
    private bool HasObjectKeys => HasKeys && Key is not ScalarCodec;

    public override object? ComparerOf(object collection)
    {
        if (kind.ComparerType is null || !DefaultType.IsInstanceOfType(collection))
        {
            return null;
        }

        var comparer = kind.Inner is null ? kind.Comparer?.Invoke(collection) : ComparerOfAny(kind.Inner(collection));
        return comparer is null || comparer.Equals(_defaultComparer) ? null : comparer;
    }

    public override object Copy(object collection) => Build([.. kind.Items(collection)], ComparerOf(collection));

    public override object Copy(object collection, List<object?> items) => Build([.. items.Cast<T>()], ComparerOf(collection));

    public override List<object?>? ListItems(object collection) =>
        DefaultType.IsInstanceOfType(collection) && kind.IsDefault?.Invoke(collection) != true ? [.. kind.Items(collection)] : null;

    public override void RequireHashCodes(StateWriter writer, object collection)
    {
        if (HasObjectKeys && HasEndlessKey(kind.Items(collection), ComparerOf(collection)))
        {
            throw writer.Refusal(HashedFields.Problem);
        }
    }

    public override void Fill(object target, object source) => kind.Fill!(target, [.. kind.Items(source)]);

    public override void Write(StateWriter writer, object value, in Slot slot)
    {
        var takesId = kind.TakesId && value.GetType() == DefaultType;
        if (kind.IsDefault?.Invoke(value) == true)
        {
            writer.Json.WriteNullValue();
        }
        else if (!takesId || !writer.TryWriteReference(value, this, slot))
        {
            WriteItems(writer, value, DefaultType, takesId ? value : null, slot);
        }
    }

    public override void WriteItems(StateWriter writer, object collection, Type type, object? identity, Slot slot)
    {
        RequireHashCodes(writer, collection);
        var comparer = kind.ComparerType is null ? "" : AnnotateComparer(writer, collection, ref slot);
        slot = collection is Array { Rank: > 1 } grid ? Grids.Annotate(writer, grid, slot) : slot;
        var cycles = writer.Shared.Cycles;
        var written = WriteContent(writer, kind.Items(collection), type, identity, slot);
        written.Comparer = comparer;
        var mayChange = collection is Array array ? array.Length > 0 : kind.Fill is not null || collection is BitArray;
        if (mayChange && !kind.TakesId && collection.GetType() == type)
        {
            writer.Shared.AddCopy(collection, written);
        }

        if (kind.Inner is not null && slot.Field is not null && collection.GetType() == type)
        {
            writer.Shared.AddView(written, kind.Inner(collection));
        }

        if (HasObjectKeys)
        {
            writer.IsCertain &= cycles == writer.Shared.Cycles;
            if (kind.Items(Copy(collection)).Count() != kind.Items(collection).Count())
            {
                throw writer.Refusal("Two of its keys have become equal since they were added. Remove a key before you change it.");
            }
        }
    }

    public override object? Read(ref Utf8JsonReader json, StateReader reader, in Header header, object? initial)
    {
        if (json.TokenType == JsonTokenType.String && header is { Id: null, TypeName: null } && Type.IsAssignableFrom(typeof(string)))
        {
            return JsonStrings.Read(ref json);
        }

        var shared = header.Find(Header.Shared);
        if (shared is not null && reader.TryFind(shared, out var first) && Type.IsInstanceOfType(first))
        {
            reader.SkipCopy(ref json, header);
            return first;
        }

        if (header.Find(Header.Wraps) is { } inner && kind.InnerType is not null)
        {
            reader.SkipCopy(ref json, header);
            return Activator.CreateInstance(DefaultType, reader.Resolve(inner, codecs.Of(kind.InnerType), initial));
        }

        if (header.Find(Header.Lengths) is { } lengths && Type.IsArray)
        {
            reader.SkipCopy(ref json, header);
            return Grids.CreateEmpty(Type, lengths);
        }

        var comparer = header.Find(Header.Comparer) is { } name && kind.ComparerType is not null
            ? Comparers.Parse(name, kind.ComparerType, reader.State.Names)
            : ComparerOfAny(initial);

        // An item may refer to the collection.
        var id = header.Id ?? shared;
        var early = id is null ? null : kind.Create?.Invoke(comparer, DefaultType.IsArray ? CountItems(json, reader) : 0);
        reader.Register(early is null ? null : id, early, header.Start);
        var references = reader.References;
        var items = ReadContent(ref json, reader, header);
        var collection = HasObjectKeys && references != reader.References
            ? BuildWithIncompleteKeys(reader, early, items, comparer)
            : BuildComplete(early, items, comparer, mayMerge: reader.HasProperties && !WasList(header));
        reader.Register(id, collection, header.Start);
        return collection;
    }

    public override object? ReadNull(ref Utf8JsonReader json, StateReader reader) =>
        Type.IsValueType ? Activator.CreateInstance(Type) : null;

    protected virtual object? KeyOf(T item) => item;

    protected virtual WrittenValue WriteContent(StateWriter writer, IEnumerable<T> items, Type type, object? identity, in Slot slot)
    {
        // Json.NET has no class of its own for this interface.
        var isTyped = slot.IsTyped || slot.Declared.Type == typeof(IReadOnlySet<T>);
        var written = writer.Begin(identity, type, slot with { IsTyped = isTyped }, isArray: !_isObject);
        if (_isObject)
        {
            writer.Json.WriteStartArray(ItemsName);
        }

        var codec = Item;
        var count = 0L;
        foreach (var item in items)
        {
            writer.Write(item, codec);
            writer.CheckSize(++count);
        }

        if (_isObject)
        {
            writer.Json.WriteEndArray();
        }

        writer.End(written);
        return written;
    }

    protected virtual List<T> ReadContent(ref Utf8JsonReader json, StateReader reader, in Header header)
    {
        if (json.TokenType == JsonTokenType.StartArray)
        {
            return ReadArray(ref json, reader);
        }

        if (reader.TryEnter(ref json, "\"$values\""u8) && json.TokenType == JsonTokenType.StartArray)
        {
            var items = ReadArray(ref json, reader);
            StateReader.SkipMembers(ref json);
            return items;
        }

        var isInObject = json.TokenType == JsonTokenType.StartObject || header.Id is not null || header.TypeName is not null;
        if (!_isObject || !isInObject)
        {
            throw new FormatException("It needs a JSON array.");
        }

        return ReadProperties(ref json, reader);
    }

    // Json.NET's text names no comparer, so only the type shows that equal items were meant.
    private static bool WasList(in Header header) => header.TypeName is { } name
        && (name.StartsWith(typeof(List<>).FullName!, StringComparison.Ordinal) || name.Split(',')[0] is [.., '[', ']']);

    private static int CountItems(Utf8JsonReader json, StateReader reader)
    {
        var count = 0;
        for (reader.TryEnter(ref json, "\"$values\""u8); json.Read() && json.TokenType != JsonTokenType.EndArray; json.Skip())
        {
            count++;
        }

        return count;
    }

    private List<T> ReadArray(ref Utf8JsonReader json, StateReader reader)
    {
        List<T> items = [];
        var codec = Item;
        while (json.Read() && json.TokenType != JsonTokenType.EndArray)
        {
            items.Add((T)reader.Read(ref json, codec)!);
        }

        return items;
    }

    private List<T> ReadProperties(ref Utf8JsonReader json, StateReader reader)
    {
        List<T> items = [];
        while (json.Read() && json.TokenType == JsonTokenType.PropertyName)
        {
            if ((json.ValueTextEquals(ItemsName) || json.ValueTextEquals(nameof(PriorityQueue<,>.UnorderedItems))) && json.Read())
            {
                items = (List<T>)reader.Read(ref json, codecs.Of(typeof(List<T>)))!;
            }
            else
            {
                json.Skip();
            }
        }

        return items;
    }

    private bool HasEndlessKey(IEnumerable<T> items, object? comparer) =>
        comparer is null && kind.ComparerType?.Name.StartsWith(nameof(IEqualityComparer), StringComparison.Ordinal) == true
        && HashedFields.HaveCycle(items.Select(KeyOf));

    private object? ComparerOfAny(object? collection)
    {
        if (collection is null || kind.ComparerType is null)
        {
            return null;
        }

        var comparer = (codecs.OfValue(collection.GetType()) as CollectionCodec)?.ComparerOf(collection);
        return kind.ComparerType.IsInstanceOfType(comparer) ? comparer : null;
    }

    // A read takes the comparer of the member's initial value unless the text names one. Returns the annotation that names it.
    private string AnnotateComparer(StateWriter writer, object collection, ref Slot slot)
    {
        var comparer = ComparerOf(collection);
        var isInitial = Comparers.AreAlike(comparer, ComparerOfAny(slot.Field?.Initial));
        if (isInitial && comparer is null)
        {
            return "";
        }

        if (Comparers.NameOf(comparer, writer.State.Names) is not { } name)
        {
            return isInitial ? "" : throw writer.Refusal(
                $"Its comparer {comparer!.GetType()} has fields. Use a class without any, or pass the comparer in the member's " +
                "initializer and give its class a constructor without parameters.");
        }

        var annotation = Header.Annotation(Header.Comparer, name);
        if (!isInitial || slot.IsTyped)
        {
            slot = slot.With(annotation);
        }

        return annotation;
    }

    private object Build(List<T> items, object? comparer, object? early = null)
    {
        if (kind.Build is not null)
        {
            return kind.Build(items, comparer);
        }

        if (early is null && DefaultType == typeof(List<T>))
        {
            return items;
        }

        var collection = early ?? kind.Create!(comparer, items.Count);
        kind.Fill!(collection, items);
        return collection;
    }

    private object BuildComplete(object? early, List<T> items, object? comparer, bool mayMerge)
    {
        var collection = Build(items, comparer, early);
        if (HasKeys && !mayMerge && kind.Items(collection).Count() != items.Count)
        {
            throw new FormatException("Two of its keys are equal. Restore its earlier type or comparer, or remove one of the keys.");
        }

        return collection;
    }

    private object BuildWithIncompleteKeys(StateReader reader, object? early, List<T> items, object? comparer)
    {
        if (HasEndlessKey(items, comparer))
        {
            throw new FormatException(HashedFields.Problem);
        }

        var collection = kind.Build?.Invoke(items, comparer) ?? early ?? kind.Create!(comparer, 0);
        try
        {
            kind.Fill?.Invoke(collection, items);
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            // A key lacks a field that it compares. The repair adds it.
        }

        var field = reader.Field;
        reader.Repair(() =>
        {
            reader.Field = field;

            // A cycle may have closed after its key was added, as it does when Json.NET reads.
            if (collection is ICollection<T> keyed && keyed.Count == items.Count
                && (HasEndlessKey(items, comparer) || items.TrueForAll(keyed.Contains)))
            {
                return;
            }

            if (!IsMutable || HasEndlessKey(items, comparer))
            {
                throw new FormatException(IsMutable ? HashedFields.Problem : "It is immutable, and a key contains it.");
            }

            BuildComplete(collection, items, comparer, mayMerge: reader.HasProperties);
        });
        return collection;
    }
}
