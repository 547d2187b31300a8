using System.Collections.Concurrent;
using System.Reflection;

namespace Granary.Orleans.Serialization;

/// <summary>Tells the types of .NET and Orleans from those of an application and its libraries.</summary>
internal static class TypeOrigin
{
    private static readonly ConcurrentDictionary<Assembly, bool> FrameworkAssemblies = new();

    public static bool IsFramework(Type type) => IsFramework(type.Assembly);

    public static bool IsFramework(Assembly owner) => FrameworkAssemblies.GetOrAdd(owner, static assembly =>
        assembly.GetCustomAttribute<AssemblyCompanyAttribute>()?.Company.StartsWith("Microsoft", StringComparison.Ordinal) == true);

    public static bool IsOrleans(Type type) =>
        IsFramework(type) && type.Namespace?.StartsWith("Orleans", StringComparison.Ordinal) == true;

    /// <summary>Returns the name as C# has it, without namespaces.</summary>
    public static string ShortName(Type type) => type.IsConstructedGenericType
        ? $"{type.Name.Split('`')[0]}<{string.Join(", ", type.GenericTypeArguments.Select(ShortName))}>"
        : type.Name;
}
