using Granary.Orleans;

namespace Orleans.Hosting;

/// <summary>Offers the grain storage of <see cref="GranaryHostingExtensions"/> without a <c>using</c> directive.</summary>
/// <remarks>The methods are generic, so that a call that also sees the originals prefers those, and is not ambiguous.</remarks>
public static class GranaryStorageExtensions
{
    /// <inheritdoc cref="GranaryHostingExtensions.AddGranaryGrainStorage"/>
    public static ISiloBuilder AddGranaryGrainStorage<TBuilder>(
        this TBuilder builder, string name, Action<GranaryGrainStorageOptions>? configure = null)
        where TBuilder : ISiloBuilder => GranaryHostingExtensions.AddGranaryGrainStorage(builder, name, configure);

    /// <inheritdoc cref="GranaryHostingExtensions.AddGranaryGrainStorageAsDefault"/>
    public static ISiloBuilder AddGranaryGrainStorageAsDefault<TBuilder>(
        this TBuilder builder, Action<GranaryGrainStorageOptions>? configure = null)
        where TBuilder : ISiloBuilder => GranaryHostingExtensions.AddGranaryGrainStorageAsDefault(builder, configure);
}
