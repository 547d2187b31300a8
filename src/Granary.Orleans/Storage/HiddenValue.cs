using System.Collections;
using System.Reflection;
using Newtonsoft.Json.Serialization;

namespace Granary.Orleans.Storage;

/// <summary>Reads and sets a member that has no public setter.</summary>
/// <param name="source">Returns the value that is stored.</param>
/// <param name="target">The field or property that is set.</param>
internal sealed class HiddenValue(IValueProvider source, MemberInfo target) : IValueProvider
{
    private readonly ReflectionValueProvider _target = new(target);

    public object? GetValue(object owner)
    {
        var value = source.GetValue(owner);
        WrittenTypes.Current?.AddHidden(value?.GetType() ?? typeof(object));
        return value;
    }

    public void SetValue(object owner, object? value)
    {
        if (!TryRefill(source.GetValue(owner), value))
        {
            _target.SetValue(owner, value);
        }
    }

    // The collection that a constructor has created may have a comparer, which is not stored.
    private static bool TryRefill(object? current, object? value)
    {
        if (value is not IEnumerable items || current == value || current?.GetType() != value.GetType()
            || current.GetType().GetProperty("Comparer") is null)
        {
            return false;
        }

        var collection = Array.Find(
            current.GetType().GetInterfaces(), static one => one.IsGenericType && one.GetGenericTypeDefinition() == typeof(ICollection<>));
        if (collection?.GetProperty(nameof(ICollection<>.IsReadOnly))!.GetValue(current) is not false)
        {
            return false;
        }

        collection.GetMethod(nameof(ICollection<>.Clear))!.Invoke(current, []);
        var add = collection.GetMethod(nameof(ICollection<>.Add))!;
        foreach (var item in items)
        {
            add.Invoke(current, [item]);
        }

        return true;
    }
}
