using Granary.Orleans.Serialization;
using Granary.Orleans.Serialization.JsonNet;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Serialization;
using Orleans.Storage;

namespace Granary.Orleans.Storage;

/// <summary>Gives a provider the <see cref="JsonStateSerializer"/>, unless the application has chosen a serializer.</summary>
internal sealed class DefaultStateSerializer(IServiceCollection registrations, IServiceProvider services)
    : IPostConfigureOptions<GranaryGrainStorageOptions>
{
    public JsonStateSerializer Serializer => field ??= new JsonStateSerializer(new JsonNetSettings(services), services);

    /// <summary>Also adds Orleans' own configurator, which supplies every other default and must follow this one.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (!services.Any(static service => service.ServiceType == typeof(DefaultStateSerializer)))
        {
            services.AddSingleton(provider => new DefaultStateSerializer(services, provider));
            services.AddSingleton<IPostConfigureOptions<GranaryGrainStorageOptions>>(
                static provider => provider.GetRequiredService<DefaultStateSerializer>());
        }

        services.TryAddEnumerable(ServiceDescriptor.Transient<
            IPostConfigureOptions<GranaryGrainStorageOptions>,
            DefaultStorageProviderSerializerOptionsConfigurator<GranaryGrainStorageOptions>>());
    }

    public void PostConfigure(string? name, GranaryGrainStorageOptions options)
    {
        var chosen = options.GrainStorageSerializer ?? services.GetKeyedService<IGrainStorageSerializer>(name);
        if (chosen is null && HasOrleansDefault())
        {
            options.GrainStorageSerializer = Serializer;
        }
        else if (options.FormerSerializer is not null && HasOrleansDefault())
        {
            options.FormerSerializer = Serializer;
        }
    }

    private bool HasOrleansDefault() =>
        Find<IGrainStorageSerializer>()?.ImplementationType == typeof(JsonGrainStorageSerializer)
        && Find<OrleansJsonSerializer>()?.ImplementationType == typeof(OrleansJsonSerializer)
        && Find<IOptions<OrleansJsonSerializerOptions>>() is null;

    private ServiceDescriptor? Find<T>() =>
        registrations.LastOrDefault(static service => service.ServiceType == typeof(T) && !service.IsKeyedService);
}
