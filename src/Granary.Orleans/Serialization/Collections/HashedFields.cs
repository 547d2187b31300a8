using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using Granary.Orleans.Serialization.Objects;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>Follows the fields that the hash code of a record, a tuple or a struct includes. A cycle would overflow the stack.</summary>
internal static class HashedFields
{
    public const string Problem = "A key is a record that contains itself, so its hash code has no end. " +
        "Make it a class, override its GetHashCode and Equals, or use ReferenceEqualityComparer.";

    private static readonly ConcurrentDictionary<Type, FieldInfo[]> Fields = new();

    public static bool HaveCycle(IEnumerable<object?> keys)
    {
        HashSet<object> path = new(ReferenceEqualityComparer.Instance);
        return keys.Any(Visit);

        bool Visit(object? value)
        {
            if (value is null || Fields.GetOrAdd(value.GetType(), Find) is not [_, ..] fields)
            {
                return false;
            }

            LargeStack.Check(path.Count);
            var isCycle = !path.Add(value) || Array.Exists(fields, field => Visit(field.GetValue(value)));
            path.Remove(value);
            return isCycle;
        }
    }

    private static FieldInfo[] Find(Type? type)
    {
        var method = type?.GetMethod(nameof(GetHashCode), []);
        var isOfFields = method is not null && (method.IsDefined(typeof(CompilerGeneratedAttribute))
            || method.DeclaringType == typeof(ValueType) || type!.IsAssignableTo(typeof(ITuple)));
        var fields = isOfFields ? type!.GetFields(TypeFields.Declared) : [];
        var ofObjects = fields.Where(static one => !one.FieldType.IsPrimitive && one.FieldType != typeof(string));
        return isOfFields ? [.. ofObjects, .. Find(type!.BaseType)] : [];
    }
}
