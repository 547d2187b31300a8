using System.Diagnostics.CodeAnalysis;
using System.Reflection;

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
}
