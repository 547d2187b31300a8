using Granary.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Due;

/// <summary>Runs a <see cref="DueReader"/> for each registered <see cref="IDueKeys"/>, while the silo is active.</summary>
internal sealed class DueReaders(IServiceProvider services) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private readonly CancellationTokenSource _ending = new();
    private Task _reading = Task.CompletedTask;

    public static void Add(IServiceCollection services, Func<IServiceProvider, IDueKeys> keys)
    {
        ClockPoll.AddTo(services);
        services.AddSingleton(keys);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, DueReaders>());
    }

    /// <summary>A silo without queues and expiries has nothing that falls due, and no clock for it.</summary>
    public static TimeProvider ClockOf(IServiceProvider services) => services.GetService<ClusterClock>() ?? TimeProvider.System;

    public void Participate(ISiloLifecycle observer) => StartStep.ReadDueKeys.Run(observer, Start, Stop);

    public void Dispose() => _ending.Dispose();

    private Task Start(CancellationToken cancellationToken)
    {
        var client = services.GetRequiredService<IGranaryClient>();
        var logger = services.GetRequiredService<ILogger<DueReader>>();
        var membership = services.GetRequiredService<IClusterMembershipService>();
        var self = services.GetRequiredService<ILocalSiloDetails>().SiloAddress;
        var readers = services.GetServices<IDueKeys>().Select(keys => new DueReader(keys, client, ClockOf(services), IsNewestSilo, logger));
        var ending = _ending.Token;
        _reading = Task.WhenAll(readers.Select(reader => Task.Run(() => reader.Run(ending), CancellationToken.None)));
        return Task.CompletedTask;

        // In a deployment, the newest silo has the definitions that will stay.
        bool IsNewestSilo() => !membership.CurrentSnapshot.Members.Values
            .Any(member => member.Status == SiloStatus.Active && member.SiloAddress.CompareTo(self) > 0);
    }

    private async Task Stop(CancellationToken cancellationToken)
    {
        await _ending.CancelAsync();
        await _reading.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
