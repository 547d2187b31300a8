using System.Runtime.InteropServices;
using Granary.Grains.Replication;
using Granary.Hosting.Engines;
using Granary.Hosting.InProcess;
using Granary.Hosting.NamedStores;
using Granary.Hosting.Stores;
using Granary.Platform;
using Granary.Settings;
using Microsoft.AspNetCore.Hosting.Server;

namespace Granary.Hosting.SharedSilo;

/// <summary>Starts the default store before an embedding application's code runs, and stops it afterwards.</summary>
/// <remarks>
/// The store runs on the application's silo, and Orleans lets grains run only while a silo is active. The application needs the store
/// earlier, because other silos place grains here from that moment, and later, because its grains deactivate afterwards. Therefore:
/// <list type="number">
/// <item>The store starts while the silo is joining, and stops while it is shutting down.</item>
/// <item>For that time, <see cref="ActivationGate"/> lets Orleans activate the store's grains.</item>
/// <item>Only the application's grains deactivate at Orleans' usual stage. <see cref="SharedSiloLifecycle"/> postpones the others.</item>
/// </list>
/// Draining the application while the silo is still active would need a second protocol to move placement, reminders and stream queues
/// away, which members of earlier releases would not follow.
/// </remarks>
internal sealed partial class ApplicationLifecycle(
    StoreHost store,
    StoreDeparture departure,
    ActivationGate gate,
    LocalPhase phase,
    ServerOptions options,
    IServiceProvider services,
    ILoggerFactory loggers) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    /// <summary>The stage of the store. The silo's row is written two stages earlier, and the store's grains end in between.</summary>
    public const int StoreStage = ServiceLifecycleStage.AfterRuntimeGrainServices + 2;

    // Applications may filter by this name, so it does not follow the namespace.
    private const string LogCategory = "Granary.Hosting.Applications.ApplicationLifecycle";

    // A caller fails its pending calls when this silo becomes dead, even those that this silo has forwarded to a grain's new host.
    private static readonly TimeSpan ForwardedCallTime = TimeSpan.FromSeconds(1);

    private readonly List<PosixSignalRegistration> _signals = [];

    /// <summary>Whether a grain or a call of the application did not finish during the stop.</summary>
    public bool MayHaveLostState { get; private set; }

    private ApplicationCalls Calls => store.Services.GetRequiredService<InProcessAdapter>().ApplicationCalls;

    public void Participate(ISiloLifecycle lifecycle)
    {
        lifecycle.Subscribe("Granary store", StoreStage, StartStore, StopStore);
        lifecycle.Subscribe("Granary application", ServiceLifecycleStage.GrainDeactivation, static _ => Task.CompletedTask, gate.Drain);
    }

    /// <summary>Called before anything stops.</summary>
    public async Task BeginStop()
    {
        phase.Enter(MemberPhase.Draining);
        Calls.CountFailures();
        if (!departure.IsIntact)
        {
            await Calls.LongRunning.EndAll();
        }
    }

    public void Dispose() => _signals.ForEach(static signal => signal.Dispose());

    [LoggerMessage(
        1,
        LogLevel.Error,
        "The application may have lost state in this stop: {Grains} grains did not finish deactivating, and {Calls} calls to the store " +
        "failed. {Cause}")]
    private static partial void LogLoss(ILogger logger, int grains, int calls, string cause);

    private Task StartStore(CancellationToken cancellationToken)
    {
        if (options.Engine.SurvivesRestart())
        {
            // This only observes the signals, so the program still decides what they do.
            _signals.AddRange(SystemProcess.StopSignals.Select(one => PosixSignalRegistration.Create(one, _ => phase.RecordStopSignal())));
        }

        gate.SetStoreRunning(true);
        return store.Start(cancellationToken);
    }

    private async Task StopStore(CancellationToken cancellationToken)
    {
        try
        {
            // A stateless worker can return after the first pass.
            await gate.Drain(cancellationToken);
            ReportLoss();
            await Calls.LongRunning.EndAll();
            if (departure.IsIntact && gate.GetActiveSilos().Any(silo => !silo.Equals(gate.SiloAddress)))
            {
                await Task.Delay(ForwardedCallTime, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            var clientPorts = (BackgroundStopServer)services.GetRequiredService<IServer>();
            var namedStores = services.GetRequiredService<NamedStoreSet>();
            await Task.WhenAll(clientPorts.Stopped, namedStores.Stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await departure.Run(cancellationToken);
        }
        finally
        {
            gate.SetStoreRunning(false);
        }
    }

    private void ReportLoss()
    {
        MayHaveLostState = gate.InterruptedGrains > 0 || Calls.Failures > 0;
        if (MayHaveLostState)
        {
            LogLoss(loggers.CreateLogger(LogCategory), gate.InterruptedGrains, Calls.Failures, CauseOfLoss());
        }
    }

    private string CauseOfLoss()
    {
        if (!departure.IsIntact)
        {
            return "This member has failed or was removed. To scale in, stop a member before you remove it.";
        }

        if (!store.Storage!.Leadership.IsLeaderAlive)
        {
            return "The cluster has no leader. To stop a cluster, stop all members together.";
        }

        return Calls.LastError is { } error ? $"The last error was: {error}" : "The stop needs a longer HostOptions.ShutdownTimeout.";
    }
}
