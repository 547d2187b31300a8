using System.Collections;
using System.Globalization;
using System.Runtime.CompilerServices;
using Granary.Orleans.Serialization.Objects;

namespace Granary.Orleans.Serialization.Collections;

/// <summary>Names the comparers of sets and dictionaries. Null is the default comparer.</summary>
internal static class Comparers
{
    private const string Default = "Default";
    private const string Culture = "Culture:";
    private const string Class = "Class:";

    private static readonly Dictionary<string, object> Named = new()
    {
        ["Ordinal"] = StringComparer.Ordinal,
        ["OrdinalIgnoreCase"] = StringComparer.OrdinalIgnoreCase,
        ["Reference"] = ReferenceEqualityComparer.Instance,
    };

    /// <summary>Returns the default comparer for an interface, such as <see cref="IComparer{T}"/>.</summary>
    public static object? DefaultOf(Type? comparerType)
    {
        if (comparerType is not { IsConstructedGenericType: true })
        {
            return Comparer.Default;
        }

        var owner = comparerType.GetGenericTypeDefinition() == typeof(IComparer<>) ? typeof(Comparer<>) : typeof(EqualityComparer<>);
        return owner.MakeGenericType(comparerType.GenericTypeArguments).GetProperty(Default)!.GetValue(null);
    }

    /// <summary>Two runs of an initializer create two comparers, with equal fields.</summary>
    public static bool AreAlike(object? one, object? other)
    {
        if (one is null || other is null || one.Equals(other) || one.GetType() != other.GetType())
        {
            return Equals(one, other);
        }

        return TypeFields.Of(one.GetType()).All(field => Equals(field.GetValue(one), field.GetValue(other)));
    }

    /// <summary>Returns null for a comparer that has data of its own.</summary>
    public static string? NameOf(object? comparer, TypeNames names)
    {
        if (comparer is null)
        {
            return Default;
        }

        if (Named.FirstOrDefault(one => one.Value.Equals(comparer)).Key is { } name)
        {
            return name;
        }

        if (comparer is StringComparer text && StringComparer.IsWellKnownCultureAwareComparer(text, out var culture, out var options))
        {
            return string.Create(CultureInfo.InvariantCulture, $"{Culture}{culture.Name}:{(int)options}");
        }

        var type = comparer.GetType();
        var isFound = IsStateless(type, names) && names.Find(names.Of(type)) == type;
        return isFound ? Class + Uri.EscapeDataString(names.Of(type)) : null;
    }

    public static object? Parse(string name, Type comparerType, TypeNames names)
    {
        if (name == Default || Named.ContainsKey(name))
        {
            return Named.GetValueOrDefault(name);
        }

        if (name.StartsWith(Culture, StringComparison.Ordinal) && name.Split(':') is [_, var culture, var options])
        {
            return CompareInfo.GetCompareInfo(culture).GetStringComparer((CompareOptions)int.Parse(options, CultureInfo.InvariantCulture));
        }

        var type = name.StartsWith(Class, StringComparison.Ordinal) ? names.Find(Uri.UnescapeDataString(name[Class.Length..])) : null;
        return type is not null && type.IsAssignableTo(comparerType) && IsStateless(type, names)
            ? RuntimeHelpers.GetUninitializedObject(type)
            : throw new FormatException($"Its comparer {Uri.UnescapeDataString(name)} does not exist, or has fields. Restore it.");
    }

    private static bool IsStateless(Type type, TypeNames names) =>
        !type.IsAbstract && !TypeFields.Of(type).Any() && !names.IsForbidden(type);
}
