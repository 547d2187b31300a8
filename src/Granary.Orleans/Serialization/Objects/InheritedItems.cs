using System.Reflection;
using Granary.Orleans.Serialization.Collections;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>The items of a class that derives from a collection of .NET. They stand for that base class's fields.</summary>
internal sealed class InheritedItems(ObjectDescription owner, Type collection, Type lastBase)
    : StoredField(owner, "$items", collection, info: null, visible: null)
{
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

        Items.Fill(instance, value);
    }

    // Runs a constructor of .NET's part of the object.
    private void Construct(object instance, Type? parameter, object? argument)
    {
        var constructor = lastBase.GetConstructor(TypeFields.Declared, parameter is null ? [] : [parameter])!;
        constructor.Invoke(instance, BindingFlags.DoNotWrapExceptions, binder: null, parameter is null ? [] : [argument], culture: null);
    }
}
