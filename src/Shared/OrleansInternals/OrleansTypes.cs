using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;

#if LINKED_SOURCE
namespace Granary.Orleans.Internals;
#else
namespace Granary.Hosting.Internals;
#endif

/// <summary>Looks for Orleans' types and members by name. A type's name includes its assembly.</summary>
[UnconditionalSuppressMessage("Trimming", "IL2057", Justification = Justification)]
[UnconditionalSuppressMessage("Trimming", "IL2075", Justification = Justification)]
internal static class OrleansTypes
{
    private const string Justification = "The native server runs no probe.";

    private const BindingFlags Declared =
        BindingFlags.DeclaredOnly | BindingFlags.Instance | BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic;

    /// <summary>Whether a type exists, and declares members with these signatures, as their <c>ToString</c> writes them.</summary>
    public static bool Has(string type, params string[] signatures)
    {
        var members = Type.GetType(type)?.GetMembers(Declared);
        return members is not null && signatures.All(signature => members.Any(member => member.ToString() == signature));
    }

    /// <summary>Returns the value of a generic class's constant, or that of its property in an object whose fields are empty.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2055", Justification = Justification)]
    [UnconditionalSuppressMessage("Trimming", "IL2072", Justification = Justification)]
    [UnconditionalSuppressMessage("AOT", "IL3050", Justification = Justification)]
    public static string? TextOf(string type, string member)
    {
        var closed = Type.GetType(type)?.MakeGenericType(typeof(object));
        return closed?.GetMember(member, Declared) switch
        {
            [FieldInfo { IsLiteral: true } constant] => constant.GetRawConstantValue() as string,
            [PropertyInfo property] => property.GetValue(RuntimeHelpers.GetUninitializedObject(closed)) as string,
            _ => null,
        };
    }
}
