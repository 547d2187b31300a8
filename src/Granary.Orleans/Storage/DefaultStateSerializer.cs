using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Newtonsoft.Json;
using Orleans.Serialization;
using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>Gives a provider the <see cref="JsonStateSerializer"/>, unless the application has chosen a serializer.</summary>
internal sealed class DefaultStateSerializer(IServiceCollection registrations, IServiceProvider services)
    : IPostConfigureOptions<GranaryGrainStorageOptions>
{
    private JsonStateSerializer Serializer => field ??= new JsonStateSerializer(
        ActivatorUtilities.CreateInstance<DefaultsIncluded>(services).Create(Options.DefaultName).JsonSerializerSettings,
        services.GetRequiredService<IOptions<OrleansJsonSerializerOptions>>().Value.JsonSerializerSettings,
        services);

    /// <summary>Must precede Orleans' own configurator, which supplies every other default.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (!services.Any(static service => service.ServiceType == typeof(DefaultStateSerializer)))
        {
            services.AddSingleton(provider => new DefaultStateSerializer(services, provider));
            services.AddSingleton<IPostConfigureOptions<GranaryGrainStorageOptions>>(
                static provider => provider.GetRequiredService<DefaultStateSerializer>());
        }
    }

    public void PostConfigure(string? name, GranaryGrainStorageOptions options)
    {
        var chosen = options.GrainStorageSerializer ?? services.GetKeyedService<IGrainStorageSerializer>(name);
        if (chosen is null && HasOrleansDefault())
        {
            options.GrainStorageSerializer = Serializer;
        }
    }

    private bool HasOrleansDefault() =>
        Find<IGrainStorageSerializer>()?.ImplementationType == typeof(JsonGrainStorageSerializer)
        && Find<OrleansJsonSerializer>()?.ImplementationType == typeof(OrleansJsonSerializer)
        && Find<IOptions<OrleansJsonSerializerOptions>>() is null;

    private ServiceDescriptor? Find<T>() =>
        registrations.LastOrDefault(static service => service.ServiceType == typeof(T) && !service.IsKeyedService);

    // The application's configuration runs after these defaults, so it wins even where it repeats a default of Orleans.
    private sealed class DefaultsIncluded(
        IEnumerable<IConfigureOptions<OrleansJsonSerializerOptions>> setups,
        IEnumerable<IPostConfigureOptions<OrleansJsonSerializerOptions>> completions)
        : OptionsFactory<OrleansJsonSerializerOptions>(setups, completions)
    {
        protected override OrleansJsonSerializerOptions CreateInstance(string name) => new()
        {
            JsonSerializerSettings = { DefaultValueHandling = DefaultValueHandling.Include, NullValueHandling = NullValueHandling.Include },
        };
    }
}
