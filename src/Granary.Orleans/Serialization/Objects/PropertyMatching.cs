using System.Collections;
using Granary.Orleans.Serialization.Collections;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>Restores private fields from a text that has only the properties which show them.</summary>
/// <remarks>It tries each property's value in each field that can take it, and keeps what makes the most getters match.</remarks>
/// <param name="reader">The read.</param>
/// <param name="instance">The object, with all that the text, its constructor and its setters give it.</param>
/// <param name="offsetOf">Where the text has a property's value.</param>
/// <param name="isMissing">Whether the text lacks a field.</param>
internal sealed class PropertyMatching(
    StateReader reader, object instance, Func<StoredMember, int> offsetOf, Func<StoredField, bool> isMissing)
{
    // A sum of two fields matches only when both are right.
    private const int Rounds = 2;

    public void Run(ObjectDescription description, List<ShownProperty> properties)
    {
        List<(ShownProperty Property, StoredField Field, object? Value)> options = [];
        foreach (var property in properties)
        {
            foreach (var field in property.Candidates.Where(isMissing))
            {
                var known = options.Find(one => one.Property == property && one.Field.Codec == field.Codec);
                var value = known.Value;
                if (known.Property is not null || TryRead(property, field.Codec, field.InitialIn(instance), out value))
                {
                    options.Add((property, field, value));
                }
            }
        }

        var expected = options.DistinctBy(static one => one.Property).ToList();
        for (var round = 0; round < Rounds && Score() < expected.Count; round++)
        {
            foreach (var (property, field, value) in options.Where(one => !Shows(one.Property, one.Value)))
            {
                var (kept, before) = (field.Get(instance), Score());
                field.Set(instance, value);
                if (Score() < before || !Shows(property, value))
                {
                    field.Set(instance, kept);
                }
            }
        }

        foreach (var property in properties.Where(one => one.MayBeFilled && reader.HasProperties))
        {
            if (!expected.Exists(one => one.Property == property && Shows(property, one.Value)))
            {
                Fill(description, property);
            }
        }

        int Score() => expected.Count(one => Shows(one.Property, one.Value));
    }

    /// <summary>Whether a getter returns a value, or a collection with the same items.</summary>
    public bool Shows(ShownProperty property, object? value)
    {
        if (property.Property is not { CanRead: true } || !GetterProbe.TryGet(property.Property, instance, out var shown))
        {
            return property.Excluded is not null;
        }

        try
        {
            if (shown is string or not IEnumerable || value is not IEnumerable stored || shown == value)
            {
                return GetterProbe.AreSame(shown, value);
            }

            return GetterProbe.HaveSameItems((IEnumerable)shown, stored);
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            // The getter has returned a query over a field that is still null.
            return false;
        }
    }

    // A computed property may have what no field of the class can take.
    private bool TryRead(ShownProperty property, TypeCodec codec, object? initial, out object? value)
    {
        try
        {
            value = reader.ReadAt(offsetOf(property), codec, initial);
            return true;
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure) && (reader.IsOfOrleans || !IsCertain(property, codec)))
        {
            value = null;
            return false;
        }

        static bool IsCertain(ShownProperty property, TypeCodec codec) =>
            codec is CollectionCodec held && property.Codec is CollectionCodec shown && held.ItemType == shown.ItemType;
    }

    // Json.NET adds to the collection that a getter returns from deep inside the object. A new object must have another one.
    private void Fill(ObjectDescription description, ShownProperty property)
    {
        var isOwn = GetterProbe.TryGet(property.Property!, instance, out var target) && property.IsKept(instance, target)
            && description.Template is { } other && GetterProbe.TryGet(property.Property!, other, out var others) && others != target;
        if (isOwn && description.Codecs.OfValue(target!.GetType()) is CollectionCodec { IsMutable: true } codec
            && TryRead(property, codec, target, out var items) && items is not null && items != target)
        {
            codec.Fill(target, items);
        }
    }
}
