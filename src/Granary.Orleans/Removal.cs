using Microsoft.Extensions.DependencyInjection;

namespace Granary.Orleans;

/// <summary>The application's declaration that something with stored data is gone on purpose.</summary>
internal sealed record Removal(string Name)
{
    /// <summary>Returns a type's full name as a declaration has it, without its assembly and its generic arguments.</summary>
    public static string LabelOf(string typeName) => typeName.Split('[', ',', '`')[0].Replace('+', '.');

    /// <summary>Returns the line of code that declares one.</summary>
    public static string LineFor(string name) => $"silo.AddGranaryRemoval(\"{name}\");";

    public static IReadOnlySet<string> NamesIn(IServiceProvider services) =>
        services.GetServices<Removal>().Select(static one => one.Name).ToHashSet();
}
