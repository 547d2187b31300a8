using Granary.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Due;

/// <summary>Runs a <see cref="DueReader"/> for each registered <see cref="IDueKeys"/>, while the silo is active.</summary>
internal sealed class DueReaders(IServiceProvider services) : SiloWorker
{
    public static void Add(IServiceCollection services, Func<IServiceProvider, IDueKeys> keys)
    {
        ClockPoll.AddTo(services);
        services.AddSingleton(keys);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, DueReaders>());
    }

    /// <summary>A silo without queues and expiries has nothing that falls due, and no clock for it.</summary>
    public static TimeProvider ClockOf(IServiceProvider services) => services.GetService<ClusterClock>() ?? TimeProvider.System;

    public override void Participate(ISiloLifecycle lifecycle) => StartStep.ReadDueKeys.Run(lifecycle, Start, End);

    private Task Start(CancellationToken cancellationToken)
    {
        var client = services.GetRequiredService<IGranaryClient>();
        var logger = services.GetRequiredService<ILogger<DueReader>>();
        var membership = services.GetRequiredService<IClusterMembershipService>();
        var self = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        var readers = services.GetServices<IDueKeys>().Select(keys => new DueReader(keys, client, ClockOf(services), IsNewestSilo, logger));
        return Begin(stopping => Task.WhenAll(readers.Select(reader => reader.Run(stopping))));

        // In a deployment, the newest silo has the definitions that will stay.
        bool IsNewestSilo() => !membership.CurrentSnapshot.Members.Values
            .Any(member => member.Status == SiloStatus.Active && member.SiloAddress.CompareTo(self) > 0);
    }
}
