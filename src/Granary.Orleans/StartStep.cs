using System.Runtime.CompilerServices;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;
using static Orleans.ServiceLifecycleStage;

namespace Granary.Orleans;

/// <summary>The steps of an application's start, in order. The steps of one stage run together, and a stop runs them in reverse.</summary>
/// <remarks>An embedded server starts at the first call to the store, and each step that needs the store waits for it.</remarks>
internal sealed record StartStep(int Stage, [CallerMemberName] string Name = "")
{
    public static readonly StartStep ReleaseUnusedPorts = new(First);

    // Orleans has made its list of filters, and has received no call.
    public static readonly StartStep InstallCallFilters = new(First);
    public static readonly StartStep RetireEarlierSilos = new(RuntimeInitialize);

    // This only stops. The last write of a silo, which reports its death, may need a relay.
    public static readonly StartStep EndRelaying = new(RuntimeInitialize);

    // The silo can send messages. It has written nothing under its ServiceId, and knows no other silo.
    public static readonly StartStep CheckServiceId = new(RuntimeStorageServices);
    public static readonly StartStep RequireBackup = new(RuntimeStorageServices);
    public static readonly StartStep RetireForeignSilos = new(RuntimeStorageServices);

    // The silo responds to challenges for as long as its row is not dead.
    public static readonly StartStep DetectExits = new(RuntimeStorageServices);

    // The rows of earlier silos are retired. A silo that is refused here has not yet written to a membership table.
    public static readonly StartStep CheckMove = new(RuntimeStorageServices + 1);

    // The model's keys would make the checks above take the store for one that the service has used.
    public static readonly StartStep RecordModel = new(RuntimeStorageServices + 2);
    public static readonly StartStep WatchMembership = new(RuntimeGrainServices);
    public static readonly StartStep ChooseIndexes = new(RuntimeGrainServices + 1);

    // The steps above ask for this instance's own member, so they must not be relayed.
    public static readonly StartStep MonitorReplica = new(AfterRuntimeGrainServices);

    // The silo's row is in the table, so of two silos that join together, at least one finds the other.
    public static readonly StartStep CheckSharedStore = new(AfterRuntimeGrainServices + 1);

    // Grains and startup tasks can write after this stage, and grains are deactivated before it stops.
    public static readonly StartStep MaintainIndexes = new(ApplicationServices - 1);
    public static readonly StartStep RecordKeySubscriptions = new(ApplicationServices - 1);
    public static readonly StartStep WatchRecoveries = new(ApplicationServices);

    // This only stops: after the silo's own grains have saved, and while it still receives calls.
    public static readonly StartStep AwaitRelayedSilos = new(ApplicationServices);

    // The old providers have started, and the silo is not yet active.
    public static readonly StartStep CopyBack = new(ValidateInitialConnectivity - 1);

    // Orleans has reached each silo that is alive, and this one has no grain yet.
    public static readonly StartStep PollClocks = new(ValidateInitialConnectivity + 1);

    // The readers of the queues start here too, unless StreamLifecycleOptions names another stage.
    public static readonly StartStep DeliverKeyChanges = new(Active);
    public static readonly StartStep ReadDueKeys = new(Active);
    public static readonly StartStep RespondToStateChecks = new(Active);

    // An earlier check would compete with the start for the CPU.
    public static readonly StartStep CheckIndexes = new(Active);

    public void Run(ISiloLifecycle lifecycle, Func<CancellationToken, Task>? start, Func<CancellationToken, Task>? stop = null) =>
        lifecycle.Subscribe(Name, Stage, start ?? (static _ => Task.CompletedTask), stop);

    /// <inheritdoc cref="StartRetries.Run"/>
    public void RunWithRetries(ISiloLifecycle lifecycle, Func<CancellationToken, Task> start, ILogger logger, TimeSpan? retryTime = null) =>
        Run(lifecycle, token => StartRetries.Run(() => start(token), logger, retryTime, token));
}
