using System.Reflection;
using Orleans.Runtime;

#if LINKED_SOURCE
namespace Granary.Orleans.Internals;
#else
namespace Granary.Hosting.Internals;
#endif

/// <summary>Minor versions of Orleans, such as <c>10.4</c>.</summary>
internal static class OrleansVersions
{
    /// <summary>The version that this assembly is built and tested with.</summary>
    public static string Supported { get; } = MinorOf(typeof(OrleansVersions).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>()
        .FirstOrDefault(static metadata => metadata.Key == "OrleansVersion")?.Value);

    /// <summary>The version in this process. Orleans' assembly and file versions omit the minor version.</summary>
    public static string Loaded { get; } =
        MinorOf(typeof(Silo).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion);

    private static string MinorOf(string? version) => version?.Split('.') is [var major, var minor, ..] ? $"{major}.{minor}" : "unknown";
}
