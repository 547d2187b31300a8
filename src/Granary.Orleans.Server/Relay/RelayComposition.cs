using Orleans.Metadata;

namespace Granary.Orleans.Server.Relay;

/// <summary>Lets the instances with a replica serve each other's calls. <see cref="ReplicaMonitor"/> describes when they do.</summary>
internal static class RelayComposition
{
    public static void AddTo(IServiceCollection services)
    {
        services.AddGrainService<RelayService>();
        services.AddSingleton<RelayServer>().AddSingleton<RelayedSilos>().AddSingleton<RelayClient>().AddSingleton<RelayCandidates>();
        services.AddSingleton<IGrainPropertiesProvider, RelayCandidates.Announcement>();
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(static provider => provider.GetRequiredService<RelayedSilos>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ReplicaMonitor>();
    }
}
