using Granary.Orleans.Serialization.Collections;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>Notes the stored fields and items of some objects and of all that they contain, and undoes later changes to them.</summary>
/// <param name="reader">The read.</param>
/// <param name="owner">An object that is left out, or null.</param>
/// <param name="hasAllFields">False to leave out the fields that Json.NET's text lacks.</param>
internal sealed class Snapshot(StateReader reader, object? owner, bool hasAllFields = true)
{
    private readonly HashSet<object> _seen = new(ReferenceEqualityComparer.Instance);

    // A collection comes after the fields of its keys.
    private readonly List<Note> _fields = [];
    private readonly List<Note> _collections = [];

    /// <summary>The objects that can change.</summary>
    public IEnumerable<object> Mutable => Notes.Select(static note => note.Owner);

    public bool HasChanged => Notes.Any(static note => !note.IsSame());

    private IEnumerable<Note> Notes => _fields.Concat(_collections);

    /// <summary>Returns null unless the codec stores an object's fields.</summary>
    public static ObjectDescription? DescriptionOf(TypeCodec codec) =>
        (codec as ObjectCodec)?.Description ?? (codec as OwnCollectionCodec)?.Description;

    public bool Contains(object value) => _seen.Contains(value);

    public Snapshot Add(object? root)
    {
        Stack<object?> waiting = new([root]);
        while (waiting.TryPop(out var value))
        {
            if (value is null or string || value == owner || value.GetType().IsPrimitive || !_seen.Add(value))
            {
                continue;
            }

            var codec = reader.State.Codecs.OfValue(value.GetType());
            if (value is byte[] { Length: > 0 } bytes)
            {
                byte[] copy = [.. bytes];
                _fields.Add(new(bytes, () => bytes.SequenceEqual(copy), () => copy.CopyTo(bytes, 0)));
            }
            else if (codec is CollectionCodec collection)
            {
                AddItems(value, collection, collection.Fill, waiting);
            }

            foreach (var field in DescriptionOf(codec)?.Fields ?? [])
            {
                AddField(value, field, waiting);
            }
        }

        return this;
    }

    public void Restore()
    {
        foreach (var note in Notes.Where(static note => !note.IsSame()))
        {
            note.Restore();
        }
    }

    private void AddField(object instance, StoredField field, Stack<object?> waiting)
    {
        if (field is InheritedItems)
        {
            AddItems(instance, (CollectionCodec)field.Codec, field.Set, waiting);
        }
        else if (field.Visible?.ShouldWrite is null && (hasAllFields || field.Visible is not null))
        {
            var value = field.Get(instance);
            waiting.Push(value);
            if (!field.Info!.IsInitOnly && instance is not ValueType)
            {
                _fields.Add(new(instance, () => GetterProbe.AreSame(value, field.Get(instance)), () => field.Set(instance, value)));
            }
        }
    }

    private void AddItems(object collection, CollectionCodec codec, Action<object, object> fill, Stack<object?> waiting)
    {
        var items = codec.ListItems(collection) ?? [];
        items.ForEach(waiting.Push);
        if (codec.DefaultType.IsInstanceOfType(collection) && (codec.IsMutable || collection is Array { Rank: 1, Length: > 0 }))
        {
            _collections.Add(new(
                collection,
                () => GetterProbe.HaveSameItems(items, codec.ListItems(collection)!),
                () => fill(collection, codec.Copy(collection, items))));
        }
    }

    private sealed record Note(object Owner, Func<bool> IsSame, Action Restore);
}
