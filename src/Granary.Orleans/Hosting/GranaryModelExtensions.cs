using System.Text.Json.Nodes;
using Granary.Orleans;
using Granary.Orleans.Models;
using Granary.Orleans.Serialization;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Runtime;

namespace Orleans.Hosting;

/// <summary>Declares how a release differs from those that have stored data. A silo that would lose data does not start.</summary>
public static class GranaryModelExtensions
{
    /// <summary>Declares that something is gone on purpose. Keep the call in later releases.</summary>
    /// <remarks>The next write of a state drops a removed member. No other data is deleted.</remarks>
    /// <param name="silo">The silo.</param>
    /// <param name="name">
    /// The name from the refusal: the full name of a member, an enum's value, a subtype, a grain class or its state, or a stream namespace.
    /// </param>
    public static ISiloBuilder AddGranaryRemoval(this ISiloBuilder silo, string name)
    {
        ArgumentNullException.ThrowIfNull(silo);
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        silo.Services.AddSingleton(new Removal(name.Trim()));
        return silo;
    }

    /// <summary>Converts the stored JSON of each older state when it is read. Keep the call in later releases.</summary>
    /// <remarks>The next write stores the result, which a release without this call refuses to read.</remarks>
    /// <typeparam name="TState">The type with which grains declare the state.</typeparam>
    /// <param name="silo">The silo.</param>
    /// <param name="version">1 for the type's first upgrade, 2 for its second, and so on.</param>
    /// <param name="upgrade">Changes the JSON of the previous version. It must depend only on that, and be thread-safe.</param>
    public static ISiloBuilder AddGranaryUpgrade<TState>(this ISiloBuilder silo, int version, Action<JsonObject> upgrade)
    {
        ArgumentNullException.ThrowIfNull(silo);
        ArgumentOutOfRangeException.ThrowIfLessThan(version, 1);
        ArgumentNullException.ThrowIfNull(upgrade);
        silo.Services.AddSingleton(new StateUpgrade(typeof(TState), version, upgrade));
        return silo;
    }

    /// <summary>Compares the application with the releases in a file, as a start does with those in the store.</summary>
    /// <param name="host">A silo's host. It need not be started, and no store is used.</param>
    /// <param name="path">A file from <see cref="SaveGranaryModel"/>.</param>
    /// <exception cref="OrleansConfigurationException">It would lose or misread data. The message lists all differences.</exception>
    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    public static void CheckGranaryModel(this IHost host, string path)
    {
        var services = ServicesOf(host, path);
        if (!File.Exists(path))
        {
            throw new FileNotFoundException($"{Path.GetFullPath(path)} does not exist. Create it with {nameof(SaveGranaryModel)}.", path);
        }

        ModelFile.Compare(services, ModelFile.Read(path));
    }

    /// <summary>Does the same as <see cref="CheckGranaryModel"/>, and adds this release to the file, which need not exist.</summary>
    /// <param name="host">A silo's host. It need not be started, and no store is used.</param>
    /// <param name="path">A file that you commit.</param>
    /// <exception cref="OrleansConfigurationException">It would lose or misread data. The file then stays as it is.</exception>
    public static void SaveGranaryModel(this IHost host, string path)
    {
        var services = ServicesOf(host, path);
        ModelFile.Write(path, ModelFile.Compare(services, File.Exists(path) ? ModelFile.Read(path) : new ModelHistory([], [])));
    }

    private static IServiceProvider ServicesOf(IHost host, string path)
    {
        ArgumentNullException.ThrowIfNull(host);
        ArgumentException.ThrowIfNullOrWhiteSpace(path);
        return host.Services.GetRequiredService<IServiceProviderIsService>().IsService(typeof(ModelStore))
            ? host.Services
            : throw new InvalidOperationException("The host has no silo with Granary's grain storage. Call UseGranary() on its silo.");
    }
}
