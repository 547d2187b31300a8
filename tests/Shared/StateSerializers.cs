using System.Reflection;
using System.Runtime.Loader;
using Granary.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using Orleans.Hosting;
using Orleans.Storage;

namespace Granary.TestSupport;

/// <summary>Creates the default serializer of grain states, of this build or of a release, in a silo that is never started.</summary>
internal static class StateSerializers
{
    /// <summary>0.2.0-alpha.0.1561, the last release that stores the properties of a state.</summary>
    public const string BeforeFields = "b5d7ca0";

    public static IServiceProvider BuildSilo(Action<IServiceCollection>? configure = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.UseOrleans(static silo => silo.UseLocalhostClustering().AddGranaryGrainStorageAsDefault());

        // Orleans allows every type of an assembly that has "Orleans" in its name, as that of the tests has.
        builder.Services.Remove(builder.Services.Single(static service => service.ImplementationType?.Name == "AllowOrleansTypes"));
        configure?.Invoke(builder.Services);
        return builder.Build().Services;
    }

    public static IGrainStorageSerializer Of(IServiceProvider silo) =>
        silo.GetRequiredService<IOptionsMonitor<GranaryGrainStorageOptions>>().Get("Default").GrainStorageSerializer;

    /// <summary>Returns the path of that release's Granary.Orleans. The first call builds it.</summary>
    public static async Task<string> BuildRelease(CancellationToken cancellationToken) =>
        Path.Combine(Path.GetDirectoryName(await Releases.Shop(BeforeFields, cancellationToken))!, "Granary.Orleans.dll");

    /// <summary>Loads that library beside this build's. Orleans finds both, so the process cannot build another silo.</summary>
    public static IGrainStorageSerializer OfRelease(IServiceProvider silo, string path)
    {
        var library = new AssemblyLoadContext(BeforeFields).LoadFromAssemblyPath(path);
        var owner = library.GetType("Granary.Orleans.Storage.DefaultStateSerializer", throwOnError: true)!;
        var serializer = owner.GetProperty("Serializer", BindingFlags.Instance | BindingFlags.NonPublic)!;
        return (IGrainStorageSerializer)serializer.GetValue(Activator.CreateInstance(owner, new ServiceCollection(), silo))!;
    }
}
