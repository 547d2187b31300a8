using System.Collections;
using System.Collections.ObjectModel;
using System.Reflection;
using Granary.Orleans.Serialization.Objects;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>The dictionary of a <see cref="KeyedCollection{TKey, TItem}"/>. Without it, the collection searches its items.</summary>
internal sealed class KeyedIndex(Type type)
{
    private readonly FieldInfo _dictionary = type.GetField("dict", TypeFields.Declared)!;
    private readonly FieldInfo _count = type.GetField("keyCount", TypeFields.Declared)!;
    private readonly FieldInfo _threshold = type.GetField("threshold", TypeFields.Declared)!;
    private readonly MethodInfo _create = type.GetMethod("CreateDictionary", TypeFields.Declared)!;

    /// <summary>Returns null for any other class.</summary>
    public static KeyedIndex? Find(Type type) =>
        type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(KeyedCollection<,>) ? new KeyedIndex(type) : null;

    public void Remove(object collection)
    {
        _dictionary.SetValue(collection, null);
        _count.SetValue(collection, ((ICollection)collection).Count);
    }

    public void Build(object collection)
    {
        try
        {
            if (((ICollection)collection).Count > (int)_threshold.GetValue(collection)!)
            {
                _create.Invoke(collection, BindingFlags.DoNotWrapExceptions, binder: null, [], culture: null);
            }
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            // Two keys have become equal since their items were added.
            Remove(collection);
        }
    }
}
