using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.Services;
using Orleans.Services;

namespace Granary.Orleans.Changes;

/// <summary>Lets a silo wait for another one's <see cref="RecoveryWatch"/>. The aliases are a wire format between releases.</summary>
[Alias("granary.notices")]
internal interface INoticeService : IGrainService
{
    [Alias("reached")]
    Task<long> Reached();
}

/// <summary>Waits until the silos of this cluster have deactivated the grains of a notice. A call then reads the new state.</summary>
internal sealed class NoticeWait(IServiceProvider services, IClusterMembershipService membership)
    : GrainServiceClient<INoticeService>(services)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(5);

    // A silo that does not respond gets the notice when it has reached the store again.
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);

    public static void AddTo(IServiceCollection services)
    {
        if (services.All(static service => service.ServiceType != typeof(NoticeWait)))
        {
            services.AddSingleton<NoticeWait>().AddGrainService<NoticeService>();
        }
    }

    public async Task UntilAllSilosHave(long revision, CancellationToken cancellationToken)
    {
        using var waiting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        waiting.CancelAfter(MaxWait);
        var silos = membership.CurrentSnapshot.Members.Values.Where(static silo => silo.Status == SiloStatus.Active);

        // The call fails at a silo of an earlier release.
        await Task.WhenAll(silos.Select(silo => Poll(GetGrainService(silo.SiloAddress), revision, waiting.Token)))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    private static async Task Poll(INoticeService silo, long revision, CancellationToken cancellationToken)
    {
        while (await silo.Reached().WaitAsync(cancellationToken) < revision)
        {
            await Task.Delay(PollInterval, cancellationToken);
        }
    }
}

/// <inheritdoc cref="INoticeService"/>
internal sealed class NoticeService(GrainId id, Silo silo, ILoggerFactory loggers, IServiceProvider services)
    : GrainService(id, silo, loggers), INoticeService
{
    public Task<long> Reached() => Task.FromResult(services.GetRequiredService<RecoveryWatch>().Revision);

    // It owns no part of the ring.
    public override Task Start() => Task.CompletedTask;

    public override Task Stop() => Task.CompletedTask;
}
