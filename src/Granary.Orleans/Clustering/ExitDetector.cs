using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Declares a silo dead as soon as its process is known to be gone, instead of after Orleans' probes.</summary>
/// <remarks>Without that evidence, as for a frozen process or a lost machine, the probes decide.</remarks>
internal sealed partial class ExitDetector(
    ClosedConnections connections, SiloChallenges challenges, IClusterMembershipService membership, IMembershipTable table,
    ILocalSiloDetails local, IOptions<ClusterMembershipOptions> options, IServiceProvider services, ILogger<ExitDetector> logger)
    : SiloWorker
{
    // A ping is lost if it is sent on the connection that is closing.
    private const int MaxPings = 3;

    private static readonly TimeSpan PingTimeout = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    // Each silo has at most one examination that runs, and one that waits for it. An examination takes seconds, and must not delay others.
    private Dictionary<SiloAddress, (Task Earlier, Task Latest)> _examinations = [];

    public static void AddTo(IServiceCollection services)
    {
        services.AddSingleton<SiloChallenges>().AddSingleton<ClosedConnections>();
        services.AddSingleton<IConfigureOptions<SiloConnectionOptions>>(static all => all.GetRequiredService<ClosedConnections>());
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, ExitDetector>();
    }

    public override void Participate(ISiloLifecycle lifecycle) => StartStep.DetectExits.Run(lifecycle, Start, End);

    [LoggerMessage(1, LogLevel.Warning, "Declaring the silo {Silo} dead: its port is closed, and it does not respond through the store.")]
    private static partial void LogExited(ILogger logger, SiloAddress silo);

    [LoggerMessage(2, LogLevel.Debug, "The early detection of dead silos has failed, and will continue: {Reason}")]
    private static partial void LogFailed(ILogger logger, string reason);

    private Task Start(CancellationToken cancellationToken)
    {
        // A clustering provider that was registered later replaces the table.
        if (table is GranaryMembershipTable)
        {
            var loop = new WorkerLoop(failure => LogFailed(logger, failure.Message)) { Interval = Pause, Retries = new(Pause, Pause) };
            Begin(stopping => loop.Run(token => challenges.Respond(local.SiloAddress, token), stopping));
            Begin(stopping => loop.Run(ExamineAfterNextClose, stopping));
        }

        return Task.CompletedTask;
    }

    // An inbound connection does not name its silo.
    private async Task ExamineAfterNextClose(CancellationToken cancellationToken)
    {
        await connections.WaitForNext(cancellationToken);
        var members = membership.CurrentSnapshot.Members;
        if (!options.Value.LivenessEnabled || members.GetValueOrDefault(local.SiloAddress)?.Status != SiloStatus.Active)
        {
            return;
        }

        var others = members.Values.Where(member => member.Status != SiloStatus.Dead && !member.SiloAddress.Equals(local.SiloAddress));
        _examinations = others.Select(static member => member.SiloAddress).ToDictionary(static silo => silo, Enqueue);

        (Task Earlier, Task Latest) Enqueue(SiloAddress silo)
        {
            var (earlier, latest) = _examinations.GetValueOrDefault(silo, (Task.CompletedTask, Task.CompletedTask));
            return earlier.IsCompleted ? (latest, ExamineAfter(latest, silo, cancellationToken)) : (earlier, latest);
        }
    }

    private async Task ExamineAfter(Task previous, SiloAddress silo, CancellationToken cancellationToken)
    {
        try
        {
            await previous;
            if (!IsDead(silo) && await IsUnreachable(silo, cancellationToken))
            {
                await ObserveWhileRefused(silo, cancellationToken);
            }
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            LogFailed(logger, exception.Message);
        }
    }

    private async Task ObserveWhileRefused(SiloAddress silo, CancellationToken cancellationToken)
    {
        var observation = new SiloObservation(silo, challenges, TimeProvider.System);
        var rejected = new SiloEvidence { ProbeTime = SiloEvidence.ProbeTimeOf(options.Value), RejectedFor = TimeSpan.Zero };
        while (await observation.AddTo(rejected, cancellationToken) is { RefusedFor: not null } evidence && !IsDead(silo))
        {
            if (SiloRetirement.Decide(evidence) == SiloVerdict.Gone)
            {
                LogExited(logger, silo);
                await table.Retire(silo, evidence, local.SiloAddress, cancellationToken);
                return;
            }

            await Task.Delay(SiloObservation.Interval, cancellationToken);
        }
    }

    private bool IsDead(SiloAddress silo) => membership.CurrentSnapshot.GetSiloStatus(silo) == SiloStatus.Dead;

    private async Task<bool> IsUnreachable(SiloAddress silo, CancellationToken cancellationToken)
    {
        var other = services.GetRequiredService<SameStoreService.Client>().Of(silo);
        for (var i = 0; i < MaxPings; i++)
        {
            Task ping = other.HasOriginOf(local.SiloAddress, CancellationToken.None);
            ping.Ignore();
            await ping.WaitAsync(PingTimeout, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (ping.IsCompleted)
            {
                return ping.Exception?.InnerException is OrleansMessageRejectionException;
            }
        }

        return false;
    }
}
