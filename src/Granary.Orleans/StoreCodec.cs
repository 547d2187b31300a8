using Granary.Grains.Serialization;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Orleans;

internal static class StoreCodec
{
    /// <summary>Adds the serializer of the store's messages, unless the host has one. See <see cref="OtherHosts"/>.</summary>
    public static IServiceCollection AddStoreCodec(this IServiceCollection services) =>
        services.Any(static service => service.ServiceType == typeof(ProtobufCodec))
            ? services
            : ProtobufCodec.AddTo(services).AddSingleton(new ProtobufCodec { IsOnlyForGranary = true });
}
