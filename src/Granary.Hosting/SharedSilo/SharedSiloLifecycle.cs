using Granary.Hosting.Internals;
using Granary.Hosting.Membership;

namespace Granary.Hosting.SharedSilo;

/// <summary>The lifecycle of a silo that the store shares with an application. <see cref="ApplicationLifecycle"/> explains it.</summary>
internal sealed class SharedSiloLifecycle(ILoggerFactory loggers, ILocalSiloDetails silo, IServiceProvider services)
    : IndependentSiloLifecycle(loggers, silo, probesSilos: true)
{
    private const int MaxStatusAttempts = 20;

    private static readonly TimeSpan StatusRetryDelay = TimeSpan.FromMilliseconds(100);

    private int _movedSteps;
    private volatile bool _hasStopped;

    public override IDisposable Subscribe(string observerName, int stage, ILifecycleObserver observer)
    {
        // One of these steps deactivates all grains. The other allows the silo to be stopped, which a failed start then needs.
        if (observerName == typeof(Silo).FullName && stage is ServiceLifecycleStage.GrainDeactivation or ServiceLifecycleStage.BecomeActive)
        {
            _movedSteps++;
            return base.Subscribe(observerName, ApplicationLifecycle.StoreStage - 1, observer);
        }

        var step = (observerName, stage) switch
        {
            (MembershipAgent, ServiceLifecycleStage.BecomeActive) => new Step(observer.OnStart, token => AnnounceStop(observer, token)),
            (MembershipAgent, _) => new Step(observer.OnStart, token => UpdateStatus(observer, token)),
            _ => observer,
        };
        return base.Subscribe(observerName, stage, step);
    }

    public override Task OnStart(CancellationToken cancellationToken)
    {
        Report(OrleansInternals.SiloSteps, isFound: _movedSteps == 2);
        Report(OrleansInternals.StatusStep, HasStep(MembershipAgent, ServiceLifecycleStage.BecomeActive));
        return base.OnStart(cancellationToken);
    }

    public override async Task OnStop(CancellationToken cancellationToken)
    {
        try
        {
            await base.OnStop(cancellationToken);
        }
        finally
        {
            _hasStopped = true;
        }
    }

    // The stop continues if the table is unavailable. But while this silo is active, Orleans places grains here, and their calls fail.
    private async Task AnnounceStop(ILifecycleObserver agent, CancellationToken cancellationToken)
    {
        try
        {
            await UpdateStatus(agent, cancellationToken);
        }
        finally
        {
            RetryWhileActive(agent, cancellationToken).Ignore();
        }
    }

    private async Task RetryWhileActive(ILifecycleObserver agent, CancellationToken cancellationToken)
    {
        var silos = services.GetRequiredService<ISiloStatusOracle>();
        while (!_hasStopped && silos.CurrentStatus == SiloStatus.Active)
        {
            await UpdateStatus(agent, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Delay(StatusRetryDelay, cancellationToken);
        }
    }

    // Silos that stop together conflict on the table's version. Orleans then sleeps for seconds, which the grains need for saving.
    // An attempt that is left asleep writes nothing, because the tables of a stopping silo allow it less time than that.
    private async Task UpdateStatus(ILifecycleObserver agent, CancellationToken cancellationToken)
    {
        var table = services.GetRequiredService<IMembershipTable>() as ObservedMembershipTable;
        for (var attempt = 1; ; attempt++)
        {
            var conflict = table?.NextConflict;
            var update = agent.OnStop(cancellationToken);
            if (conflict is null || attempt == MaxStatusAttempts || await Task.WhenAny(update, conflict) == update)
            {
                await update;
                return;
            }

            update.Ignore();
        }
    }
}
