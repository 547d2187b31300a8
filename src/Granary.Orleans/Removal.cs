using Microsoft.Extensions.DependencyInjection;

namespace Granary.Orleans;

/// <summary>The application's declaration that something with stored data is gone on purpose.</summary>
internal sealed record Removal(string Name)
{
    /// <summary>Returns the line of code that declares one.</summary>
    public static string LineFor(string name) => $"silo.AddGranaryRemoval(\"{name}\");";

    public static IReadOnlySet<string> NamesIn(IServiceProvider services) =>
        services.GetServices<Removal>().Select(static one => one.Name).ToHashSet();
}
