using Microsoft.Extensions.DependencyInjection;

namespace Granary.Orleans.Models;

/// <summary>The application's declaration that something with stored data is gone on purpose.</summary>
internal sealed record Removal(string Name)
{
    public static IReadOnlySet<string> NamesIn(IServiceProvider services) =>
        services.GetServices<Removal>().Select(static one => one.Name).ToHashSet();
}
