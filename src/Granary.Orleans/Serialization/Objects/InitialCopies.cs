using System.Collections;
using Granary.Orleans.Serialization.Collections;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>Gives an object its own copies of initial values, which it may share with other states, before its code changes them.</summary>
/// <param name="description">The object's type.</param>
/// <param name="reader">The read.</param>
/// <param name="instance">The object.</param>
/// <param name="stored">The objects that the read has created. They are not copied.</param>
internal sealed class InitialCopies(ObjectDescription description, StateReader reader, object instance, Snapshot stored)
{
    private readonly Dictionary<object, object> _copies = new(ReferenceEqualityComparer.Instance);
    private readonly List<(StoredField Field, object Initial, object? Copy, Snapshot Content)> _replaced = [];

    // What a second object has too is shared.
    private readonly HashSet<object>? _shared = description.Template is { } template
        ? reader.Memos.Of(template, one => new Snapshot(reader, owner: null).Add(one).Mutable.ToHashSet(ReferenceEqualityComparer.Instance))
        : null;

    /// <summary>Replaces a field's value if that may be shared.</summary>
    /// <param name="field">The field.</param>
    /// <param name="isInText">Whether a stored value will replace it afterwards.</param>
    public void Replace(StoredField field, bool isInText)
    {
        if (field.Info is null || field.Get(instance) is not { } initial || initial is string)
        {
            return;
        }

        var mutable = new Snapshot(reader, instance).Add(initial).Mutable;
        if (_shared is null ? isInText && mutable.Any() : mutable.Any(_shared.Contains))
        {
            var copy = Of(initial);
            field.Set(instance, copy);
            _replaced.Add((field, initial, copy, new Snapshot(reader, instance).Add(copy)));
        }
        else if (isInText && initial is IEnumerable && field.Codec is not CollectionCodec && initial == field.Initial)
        {
            // Only its converter could copy it.
            field.Set(instance, null);
        }
    }

    /// <summary>Puts back each initial value whose copy is unchanged, because the application may compare it by reference.</summary>
    public void RemoveUnchanged()
    {
        foreach (var (field, initial, copy, content) in _replaced)
        {
            if (GetterProbe.AreSame(copy, field.Get(instance)) && !content.HasChanged)
            {
                field.Set(instance, initial);
            }
        }
    }

    /// <summary>Returns a copy of a value and of all that it contains.</summary>
    public object? Of(object? value)
    {
        if (value == instance || (value is not null && value == description.Template))
        {
            return instance;
        }

        if (value is null || (stored.Contains(value) && _shared?.Contains(value) != true))
        {
            return value;
        }

        if (_copies.TryGetValue(value, out var known))
        {
            return known;
        }

        LargeStack.Check(depth: 0);
        var codec = description.Codecs.OfValue(value.GetType());
        if (codec is CollectionCodec collection && collection.ListItems(value) is { } items)
        {
            return _copies[value] = collection.Copy(value, items.ConvertAll(Of));
        }

        if (Snapshot.DescriptionOf(codec) is not { } type)
        {
            return (value as byte[])?.Clone() ?? value;
        }

        var copy = _copies[value] = type.Create();
        Array.ForEach(type.Fields, field => field.Set(copy, Of(field.Get(value))));
        return copy;
    }
}
