using System.Collections;
using System.Globalization;
using System.Reflection;
using System.Runtime.CompilerServices;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>Finds out whether a getter returns a field unchanged, by calling it on an object with sample values.</summary>
/// <remarks>No data depends on the result. A write compares the real values, and stores both if they differ.</remarks>
internal static class GetterProbe
{
    /// <summary>Whether the getter returns the field's default value and some samples.</summary>
    public static bool ReturnsAlways(Type type, PropertyInfo property, FieldInfo field) =>
        Returns(type, property, field, value: null)
        && Array.TrueForAll([3, -3], seed => ReturnsSample(type, property, field, seed) != false);

    /// <summary>Returns null if the field's type has no sample.</summary>
    public static bool? ReturnsSample(Type type, PropertyInfo property, FieldInfo field, int seed) =>
        Sample(field.FieldType, seed) is { } sample ? Returns(type, property, field, sample) : null;

    /// <summary>Whether the getter returns or throws something else when the field has a sample than when it has none.</summary>
    public static bool DependsOn(Type type, PropertyInfo property, FieldInfo field)
    {
        if (type.IsAbstract || !property.CanRead)
        {
            return false;
        }

        // The getter may also depend on the clock.
        var without = Outcome(sample: null);
        return !HaveSameItems(without, Outcome(Sample(field.FieldType, seed: 3))) && HaveSameItems(without, Outcome(sample: null));

        object?[] Outcome(object? sample)
        {
            try
            {
                var value = property.GetValue(Sampled(type, field, sample), BindingFlags.DoNotWrapExceptions, null, null, null);
                return value is null or string or ValueType
                    ? [value]
                    : [.. TypeFields.Of(value.GetType()).Where(IsSimple).Select(one => one.GetValue(value))];
            }
            catch (Exception failure) when (LargeStack.IsOfData(failure))
            {
                return [failure.GetType()];
            }
        }
    }

    /// <summary>Whether two values are one object, or equal structs or strings. A record's Equals would not end in a cycle.</summary>
    public static bool AreSame(object? one, object? other) => one switch
    {
        null or string => Equals(one, other),
        ValueType => RuntimeHelpers.Equals(one, other) || one.Equals(other),
        _ => ReferenceEquals(one, other),
    };

    public static bool HaveSameItems(IEnumerable one, IEnumerable other) =>
        one.Cast<object>().SequenceEqual(other.Cast<object>(), EqualityComparer<object>.Create(AreSame));

    /// <summary>Calls a getter. Returns false if it throws.</summary>
    public static bool TryGet(PropertyInfo property, object owner, out object? value)
    {
        try
        {
            value = property.GetValue(owner, BindingFlags.DoNotWrapExceptions, binder: null, index: null, culture: null);
            return true;
        }
        catch (Exception failure) when (LargeStack.IsOfData(failure))
        {
            value = null;
            return false;
        }
    }

    private static bool Returns(Type type, PropertyInfo property, FieldInfo field, object? value)
    {
        if (type.IsAbstract || !property.CanRead || !property.PropertyType.IsAssignableFrom(field.FieldType))
        {
            return false;
        }

        var owner = Sampled(type, field, value);
        var expected = field.GetValue(owner);
        return TryGet(property, owner, out var returned) && AreSame(expected, returned);
    }

    private static bool IsSimple(FieldInfo field) => field.FieldType.IsValueType || field.FieldType == typeof(string);

    // A getter may take a lock.
    private static object Sampled(Type type, FieldInfo field, object? value)
    {
        var owner = Blank(type);
        foreach (var other in TypeFields.Of(type).Where(static one => IsSimple(one) || TypeFields.IsLock(one)))
        {
            other.SetValue(owner, Sample(other.FieldType, seed: 2));
        }

        field.SetValue(owner, value);
        return owner;
    }

    private static object? Sample(Type type, int seed)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        if (type == typeof(string))
        {
            return string.Create(CultureInfo.InvariantCulture, $" Sample {seed} ");
        }

        if (type.IsArray)
        {
            return Array.CreateInstance(type.GetElementType()!, new int[type.GetArrayRank()]);
        }

        if (type == typeof(decimal) || (type.IsPrimitive && type != typeof(nint) && type != typeof(nuint)) || type.IsEnum)
        {
            var code = Type.GetTypeCode(type);
            var isSigned = code is TypeCode.Int16 or TypeCode.Int32 or TypeCode.Int64 or >= TypeCode.Single;
            var number = Convert.ChangeType(isSigned ? seed : Math.Abs(seed), code, CultureInfo.InvariantCulture);
            return type.IsEnum ? Enum.ToObject(type, number) : number;
        }

        if (type.IsAbstract || type.IsPrimitive || type.IsPointer || type.IsFunctionPointer || type.IsAssignableTo(typeof(Delegate)))
        {
            return null;
        }

        var sample = Blank(type);
        foreach (var field in TypeFields.Of(type).Where(one => type.IsValueType && one.FieldType.IsValueType))
        {
            field.SetValue(sample, Sample(field.FieldType, Math.Abs(seed)));
        }

        return sample;
    }

#pragma warning disable CA1816 // The object has had no constructor, so its finalizer might throw.
    private static object Blank(Type type)
    {
        var blank = RuntimeHelpers.GetUninitializedObject(type);
        GC.SuppressFinalize(blank);
        return blank;
    }
#pragma warning restore CA1816
}
