using Granary.Grains.Serialization;
using Granary.Orleans;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Serialization.Configuration;

[assembly: TypeManifestProvider(typeof(OtherHosts))]

namespace Granary.Orleans;

/// <summary>Lets the Orleans hosts of this process start that have no provider of Granary, such as a test cluster's client.</summary>
/// <remarks>In development, Orleans requires serializers for every grain interface that it finds, also for those of the store.</remarks>
internal sealed class OtherHosts(IServiceProviderIsService services) : TypeManifestProviderBase
{
    protected override void ConfigureInner(TypeManifestOptions options)
    {
        if (!services.IsService(typeof(ProtobufCodec)))
        {
            options.EnableConfigurationAnalysis ??= false;
        }
    }
}
