using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Moving;

/// <summary>The two grain storage providers of one name.</summary>
/// <param name="Name">The name that the grains use.</param>
/// <param name="Own">Granary's provider.</param>
/// <param name="Serializer">The serializer of Granary's provider.</param>
/// <param name="Old">The provider that the application is moving from, or back to.</param>
internal sealed record StoragePair(string Name, GranaryGrainStorage Own, IGrainStorageSerializer Serializer, IGrainStorage Old)
{
    /// <summary>Another serializer might silently omit members, such as the private fields that Orleans' binary format has.</summary>
    public void RequireSameSerializer(IServiceCollection registrations, IServiceProvider services)
    {
        var standard = services.GetService<IGrainStorageSerializer>();
        if (Serializer is not JsonStateSerializer && Serializer != standard)
        {
            return;
        }

        var old = registrations
            .Select(static service => service.ServiceType)
            .Where(static type => type.IsConstructedGenericType && type.GetGenericTypeDefinition() == typeof(IConfigureOptions<>))
            .Select(static type => type.GenericTypeArguments[0])
            .Where(options => options.Assembly == Old.GetType().Assembly)
            .Where(static options => options.IsAssignableTo(typeof(IStorageProviderSerializerOptions)))
            .Select(options => services.GetRequiredService(typeof(IOptionsMonitor<>).MakeGenericType(options)))
            .Select(monitor => ((IOptionsMonitor<IStorageProviderSerializerOptions>)monitor).Get(Name).GrainStorageSerializer)
            .FirstOrDefault(one => one is not null && one != Serializer && one.GetType() != standard?.GetType());
        if (old is not null)
        {
            throw new OrleansConfigurationException(
                $"The old provider '{Name}' uses {old.GetType().Name}, and another serializer might lose parts of its states. Register " +
                $"it for both providers, with AddKeyedSingleton<{nameof(IGrainStorageSerializer)}>(\"{Name}\", ...).");
        }
    }
}
