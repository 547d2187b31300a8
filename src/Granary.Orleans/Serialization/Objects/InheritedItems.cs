using System.Collections;
using System.ComponentModel;
using System.Reflection;
using Granary.Orleans.Serialization.Collections;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>The items of a class that derives from a collection of .NET. They stand for that base class's fields.</summary>
internal sealed class InheritedItems(ObjectDescription owner, Type collection, Type lastBase)
    : StoredField(owner, "$items", collection, info: null, visible: null)
{
    // Collection<T> keeps its items in this list. The untyped collections have only virtual methods.
    private readonly PropertyInfo? _list = collection.GetProperty("Items", BindingFlags.Instance | BindingFlags.NonPublic);
    private readonly bool _isUntyped = collection.Namespace == typeof(ArrayList).Namespace;
    private readonly KeyedIndex? _index = KeyedIndex.Find(lastBase);

    private CollectionCodec Items => (CollectionCodec)Codec;

    /// <summary>Whether it is a KeyedCollection with another comparer than a read would give it.</summary>
    public bool WouldLoseComparer(object instance)
    {
        if (lastBase == Type || lastBase.GetProperty("Comparer") is not { } comparer)
        {
            return false;
        }

        var initial = Owner.Template is { } template ? comparer.GetValue(template) : Comparers.DefaultOf(comparer.PropertyType);
        return !Comparers.AreAlike(comparer.GetValue(instance), initial);
    }

    public override object? Get(object instance) => Items.Copy(instance);

    public override object? InitialIn(object instance) => Owner.HasDefaultConstructor ? Get(instance) : null;

    public override void Set(object instance, object? value)
    {
        if (value is null)
        {
            return;
        }

        if (!Items.IsMutable)
        {
            Construct(instance, Type.GetConstructors().Single().GetParameters()[0].ParameterType, value);
            return;
        }

        var comparer = Items.ComparerOf(value);
        if (!Owner.HasDefaultConstructor || !Comparers.AreAlike(comparer, Items.ComparerOf(instance)))
        {
            Construct(instance, comparer is null ? null : Items.ComparerType, comparer);
        }

        if (_isUntyped)
        {
            var copy = Items.Copy(value);
            Array.ForEach(Type.GetFields(TypeFields.Declared), field => field.SetValue(instance, field.GetValue(copy)));
            return;
        }

        Items.Fill(_list?.GetValue(instance) ?? instance, value);
        _index?.Remove(instance);
    }

    /// <summary>Adds what follows from the items, which <see cref="Set"/> has stored without the overrides of the class.</summary>
    /// <param name="reader">The read.</param>
    /// <param name="instance">The collection.</param>
    /// <param name="hasFields">Whether its other fields have their stored values.</param>
    public void Complete(StateReader reader, object instance, bool hasFields)
    {
        if (_index is not null)
        {
            reader.Repair(() => _index.Build(instance));
        }

        if (!Items.IsMutable || (_list is null && !_isUntyped) || Items.ListItems(instance) is not [_, ..] items)
        {
            return;
        }

        var types = items.Select(static item => item?.GetType()).Distinct().OfType<Type>();
        if (Owner.HasExcludedFields || (reader.HasProperties && Owner.HasDefaultConstructor) || types.Any(HasUnstoredParts))
        {
            RunOverrides(reader, instance, items, hasFields ? Owner.Fields : [this]);
        }
    }

    private bool HasUnstoredParts(Type item) => Snapshot.DescriptionOf(Owner.Codecs.OfValue(item)) is { } description
        && (description.HasExcludedFields || item.IsAssignableTo(typeof(INotifyPropertyChanged)) || item.GetEvents() is not []);

    // An override may subscribe to an item, or set a field that the text lacks. What it changes of the stored data is undone.
    private void RunOverrides(StateReader reader, object instance, List<object?> items, StoredField[] fields)
    {
        var values = Array.ConvertAll(fields, field => field.Get(instance));
        var stored = new Snapshot(reader, instance, hasAllFields: !reader.HasProperties);
        Array.ForEach(values, value => stored.Add(value));
        var copies = new InitialCopies(Owner, reader, instance, stored);
        foreach (var field in Owner.Fields.Where(one => one != this && Owner.HasDefaultConstructor))
        {
            if (fields.Contains(field))
            {
                field.Set(instance, copies.Of(field.Initial));
            }
            else
            {
                copies.Replace(field, isInText: false);
            }
        }

        Set(instance, Items.Copy(instance, []));
        try
        {
            if (instance is IList list)
            {
                items.ForEach(item => list.Add(item));
            }
            else
            {
                Items.Fill(instance, Items.Copy(instance, items));
            }
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            // An override may reject an item that it has accepted before.
        }

        copies.RemoveUnchanged();
        stored.Restore();
        foreach (var (field, value) in fields.Zip(values))
        {
            field.Set(instance, value);
        }
    }

    // Runs a constructor of .NET's part of the object.
    private void Construct(object instance, Type? parameter, object? argument)
    {
        var constructor = lastBase.GetConstructor(TypeFields.Declared, parameter is null ? [] : [parameter])!;
        constructor.Invoke(instance, BindingFlags.DoNotWrapExceptions, binder: null, parameter is null ? [] : [argument], culture: null);
    }
}
