using System.Collections.Concurrent;
using System.Reflection;
using System.Runtime.CompilerServices;
using Newtonsoft.Json;
using Orleans;

namespace Granary.Orleans.Storage;

/// <summary>Finds the data of an application's class that has no public setter.</summary>
internal static class HiddenMembers
{
    private const BindingFlags Declared = BindingFlags.DeclaredOnly | BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic;

    private static readonly ConcurrentDictionary<Assembly, bool> ApplicationAssemblies = new();

    /// <summary>False for the types of .NET and Orleans, whose JSON is not Granary's to change.</summary>
    public static bool IsOfApplication(Type type) => ApplicationAssemblies.GetOrAdd(type.Assembly, static assembly =>
        assembly.GetCustomAttribute<AssemblyCompanyAttribute>()?.Company.StartsWith("Microsoft", StringComparison.Ordinal) != true);

    /// <summary>Returns the field or the property through which a member is set, or null if the member is computed.</summary>
    public static MemberInfo? TargetOf(MemberInfo member)
    {
        if (!IsOfApplication(member.DeclaringType!))
        {
            return null;
        }

        // A base class's private setter is visible only through that class.
        if (member is PropertyInfo && member.DeclaringType!.GetProperties(Declared).FirstOrDefault(IsMember) is { } property)
        {
            return FieldReturnedBy(property) is { } field ? Stored(field) : property.CanWrite ? property : null;
        }

        return member as FieldInfo;

        bool IsMember(PropertyInfo one) => one.HasSameMetadataDefinitionAs(member);
        static FieldInfo? Stored(FieldInfo field) => IsExcluded(field) ? null : field;
    }

    /// <summary>
    /// Returns the non-public members that hold data which none of the visible ones restores: those with an <see cref="IdAttribute"/>,
    /// and the fields that are named after a visible computed property.
    /// </summary>
    public static IEnumerable<MemberInfo> Beyond(List<MemberInfo> visible, Type type)
    {
        var returned = visible.OfType<PropertyInfo>().Select(FieldReturnedBy).OfType<FieldInfo>();
        List<MemberInfo> covered = [.. visible, .. returned];
        var computed = visible.OfType<PropertyInfo>().Where(static one => !IsExcluded(one) && TargetOf(one) is null).ToList();
        return MembersOf(type)
            .Where(member => !IsExcluded(member) && !covered.Exists(member.HasSameMetadataDefinitionAs))
            .Where(member => member.IsDefined(typeof(IdAttribute)) ? !IsBackingOfVisible(member) : computed.Exists(IsNamedAfter(member)));

        bool IsBackingOfVisible(MemberInfo member) => visible.Exists(one => member.Name == BackingName(one) && TargetOf(one) is not null);
    }

    /// <summary>Whether instances of a type may be immutable, and therefore shared between states.</summary>
    public static bool MayBeShared(Type type) => type.IsAbstract || type == typeof(object) || MembersOf(type).Any(
        static member => member is FieldInfo { IsInitOnly: true } or PropertyInfo { SetMethod.IsPublic: false });

    private static IEnumerable<MemberInfo> MembersOf(Type type)
    {
        for (var level = type; level is not null && IsOfApplication(level); level = level.BaseType)
        {
            foreach (var member in level.GetMembers(Declared).Where(static member => member is FieldInfo or PropertyInfo))
            {
                yield return member;
            }
        }
    }

    private static bool IsExcluded(MemberInfo member) =>
        member.IsDefined(typeof(JsonIgnoreAttribute)) || member.IsDefined(typeof(NonSerializedAttribute));

    private static string BackingName(MemberInfo property) => $"<{property.Name}>k__BackingField";

    private static Predicate<PropertyInfo> IsNamedAfter(MemberInfo member) => property =>
        member is FieldInfo && !member.IsDefined(typeof(CompilerGeneratedAttribute))
            ? string.Equals(member.Name.TrimStart('_'), property.Name, StringComparison.OrdinalIgnoreCase)
            : member.Name == BackingName(property);

    // The getter's code is "ldarg.0; ldfld FIELD; ret", or what a debug build makes of the same statement in a block.
    private static FieldInfo? FieldReturnedBy(PropertyInfo property)
    {
        var code = property.GetMethod?.GetMethodBody()?.GetILAsByteArray();
        int? token = code switch
        {
            [0x02, 0x7B, _, _, _, _, 0x2A] => BitConverter.ToInt32(code, 2),
            [0x00, 0x02, 0x7B, _, _, _, _, 0x0A, 0x2B, 0x00, 0x06, 0x2A] => BitConverter.ToInt32(code, 3),
            _ => null,
        };
        return token is null ? null : property.Module.ResolveField(token.Value, property.DeclaringType!.GetGenericArguments(), null);
    }
}
