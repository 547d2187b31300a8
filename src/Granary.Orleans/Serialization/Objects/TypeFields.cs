using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.Serialization;
using System.Text.Json.Serialization;
using Granary.Orleans.Serialization.JsonNet;

namespace Granary.Orleans.Serialization.Objects;

/// <summary>Lists the fields of a class, and reads their names and attributes.</summary>
internal static class TypeFields
{
    public const BindingFlags Declared = BindingFlags.DeclaredOnly | BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    /// <summary>Returns the instance fields, those of the base classes first.</summary>
    /// <param name="type">The class.</param>
    /// <param name="excludedBase">A base class whose fields are left out, or null.</param>
    public static IEnumerable<FieldInfo> Of(Type? type, Type? excludedBase = null) => type is null || type == excludedBase
        ? []
        : Of(type.BaseType, excludedBase).Concat(type.GetFields(Declared).OrderBy(static field => field.MetadataToken));

    /// <summary>Returns the name in the source code: that of the property or the parameter if the compiler has made the field.</summary>
    public static string SourceName(FieldInfo field) => field.Name[0] == '<' ? field.Name[1..field.Name.LastIndexOf('>')] : field.Name;

    /// <summary>Returns the property for which the compiler has made a field, or null.</summary>
    public static PropertyInfo? OwnerOf(FieldInfo field)
    {
        var isBacking = field.Name[0] == '<' && field.Name.EndsWith("Field", StringComparison.Ordinal);
        return isBacking ? Array.Find(field.DeclaringType!.GetProperties(Declared), one => one.Name == SourceName(field)) : null;
    }

    /// <summary>Whether the compiler has written the getter, which then returns the property's field.</summary>
    public static bool HasAutomaticGetter(PropertyInfo property) =>
        property.GetMethod?.IsDefined(typeof(CompilerGeneratedAttribute)) != false;

    /// <summary>Returns what the names of a field and its property usually have in common.</summary>
    public static string Stem(string name)
    {
        var start = name.StartsWith("m_", StringComparison.Ordinal) ? 2 : 0;
        var end = name.LastIndexOf('>') is > 1 and var bracket ? bracket : name.Length;
        return name[start..end].Trim('_', '<').ToUpperInvariant();
    }

    /// <summary>Whether a field holds the subscribers of an event, who subscribe again in each activation.</summary>
    public static bool IsOfEvent(FieldInfo field) => field.DeclaringType!.GetEvent(field.Name, Declared) is not null;

    /// <summary>Whether a field of the application has a type that classes use for their locks.</summary>
    public static bool IsLock(FieldInfo field) =>
        (field.FieldType == typeof(object) || field.FieldType == typeof(Lock)) && !TypeOrigin.IsFramework(field.DeclaringType!);

    /// <summary>Whether a member has an attribute that excludes it, and none that includes it for Json.NET.</summary>
    public static bool IsExcluded(MemberInfo member)
    {
        if (JsonNetContract.IsIgnored(member) || member.IsDefined(typeof(IgnoreDataMemberAttribute)))
        {
            return true;
        }

        return member.IsDefined(typeof(NonSerializedAttribute)) || HasSystemIgnore(member);
    }

    /// <summary>Whether System.Text.Json's attribute excludes a member. It may only be meant to hide that from a web API.</summary>
    public static bool HasSystemIgnore(MemberInfo member) =>
        member.GetCustomAttribute<JsonIgnoreAttribute>()?.Condition is JsonIgnoreCondition.Always or JsonIgnoreCondition.WhenWriting
        && !JsonNetContract.IsIncluded(member);

    /// <summary>Whether a member has an attribute that asks for it to be stored.</summary>
    public static bool IsIncluded(MemberInfo member) =>
        JsonNetContract.IsIncluded(member) || member.IsDefined(typeof(JsonIncludeAttribute));
}
