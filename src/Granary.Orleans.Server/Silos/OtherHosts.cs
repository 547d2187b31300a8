using Granary.Grains.Serialization;
using Granary.Orleans.Server.Silos;
using Orleans.Serialization.Configuration;

[assembly: TypeManifestProvider(typeof(OtherHosts))]

namespace Granary.Orleans.Server.Silos;

/// <summary>Lets the Orleans hosts of this process start that do not call <c>UseGranary()</c>, such as a test cluster's client.</summary>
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
