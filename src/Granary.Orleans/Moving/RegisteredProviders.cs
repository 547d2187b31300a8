using Granary.Orleans.Grains;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>Finds and classifies the providers of a silo.</summary>
internal static class RegisteredProviders
{
    // Development clustering, and the reminders and storage in memory.
    private static readonly string[] VolatileAssemblies = ["Orleans.Runtime", "Orleans.Reminders", "Orleans.Persistence.Memory"];

    public static IEnumerable<string> StorageNamesIn(IServiceCollection registrations) => registrations
        .Where(static service => service.ServiceType == typeof(IGrainStorage))
        .Select(static service => service.ServiceKey)
        .OfType<string>()
        .Distinct();

    /// <summary>Returns the storages in which the application's classes declare states.</summary>
    public static IEnumerable<string> StoragesDeclaredIn(GrainModels classes) => classes.All
        .Where(static model => !model.Class.IsFromOrleans())
        .SelectMany(static model => model.States.Select(static state => state.Storage));

    public static bool IsVolatile(object provider) => VolatileAssemblies.Contains(provider.GetType().Assembly.GetName().Name);

    public static bool IsFromOrleans(this Type type) =>
        type.Assembly.GetName().Name?.StartsWith("Orleans.", StringComparison.Ordinal) is true;
}
