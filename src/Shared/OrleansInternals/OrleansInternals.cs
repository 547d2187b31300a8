using Orleans.Runtime;

#if LINKED_SOURCE
namespace Granary.Orleans.Internals;
#else
namespace Granary.Hosting.Internals;
#endif

/// <summary>Everything that Granary needs of Orleans beyond its public API.</summary>
/// <remarks>
/// The code that uses an entry checks it before the silo starts: with <see cref="OrleansInternal.Check"/> if it has a probe, and otherwise
/// with <see cref="OrleansInternal.FindIn"/> or <see cref="OrleansInternal.Report"/>. The server and the providers each compile this
/// list, so an entry affects only the applications that use its feature.
/// </remarks>
internal static class OrleansInternals
{
    public const string ActivationsType = "Orleans.Runtime.ActivationDirectory, Orleans.Runtime";
    public const string AdoNetConnectionsClass = "Orleans.Persistence.AdoNet.Storage.DbConnectionFactory";
    public const string ConnectionType = "Orleans.Runtime.Messaging.Connection, Orleans.Core";
    public const string ConnectionManagerType = "Orleans.Runtime.Messaging.ConnectionManager, Orleans.Core";
    public const string RuntimeClientType = "Orleans.Runtime.InsideRuntimeClient, Orleans.Runtime";
    public const string SiloConnectionType = "Orleans.Runtime.Messaging.SiloConnection, Orleans.Runtime";
    public const string PubSubGrainClass = "Orleans.Streams.PubSubRendezvousGrain";
    public const string PubSubRuntimeType = "Orleans.Streams.IStreamProviderRuntime, Orleans.Streaming";
    public const string PubSubStorageType = "Orleans.Streams.PubSubGrainStateStorageFactory, Orleans.Streaming";
    public const string PubSubStateType = "Orleans.Streams.PubSubGrainState, Orleans.Streaming";
    public const string SubscriberInterface = "Orleans.Streams.IStreamConsumerExtension";
    public const string MigratedStatePrefix = "state.";
    public const string MigratedStateFlag = "grain-state-migrated";
    public const string DeliveryTokenClass = "Orleans.Streams.DeliveryToken";
    public const string DeliveryTokenFactory = "CreateDeliveyToken";
    public const string HandshakeTokenType = "Orleans.Streams.StreamHandshakeToken, Orleans.Streaming";
    public const string GrainDirectoryClass = "Orleans.Runtime.GrainDirectory.LocalGrainDirectory";
    public const string MembershipAgentName = "MembershipAgent";
    public const string HealthMonitorName = "ClusterHealthMonitor";
    public const string LoadPublisherName = "DeploymentLoadPublisher";
    public const string MembershipCategory = "Orleans.Runtime.MembershipService";
    public const string CancellationCategory = "Orleans.Runtime.GrainCallCancellationManager";
    public const string ClientDirectoryCategory = "Orleans.Runtime.GrainDirectory.ClientDirectory";
    public const string WatchdogCategory = "Orleans.Runtime.Watchdog";

    // Services.

    public static readonly OrleansInternal HostedService = new()
    {
        Name = "Orleans.Hosting.SiloHostedService",
        Purpose = "order the silo's start and stop with those of the store",
        Without = "grains could not save their state in a stop",
        IsRequired = true,
    };

    public static readonly OrleansInternal Listeners = new()
    {
        Name = "the two keyed connection listeners, the silo's before the gateway's,",
        Purpose = "replace them with its peer port",
        Without = "the silo would open a port that has no authentication",
        IsRequired = true,
    };

    public static readonly OrleansInternal DashboardStart = new()
    {
        Name = "the dashboard's hosted service",
        Purpose = "start the grain dashboard in the background",
        Without = "a start can wait until a dead silo is declared dead",
    };

    // Steps of the silo's lifecycle.

    public static readonly OrleansInternal ConnectivityStep = new()
    {
        Name = "the lifecycle step that validates the initial connectivity",
        Purpose = "skip that step",
        Without = "a member cannot start while the silo of another is unreachable",
    };

    public static readonly OrleansInternal HealthMonitorStep = new()
    {
        Name = $"the lifecycle step {HealthMonitorName}",
        Purpose = "turn off the probes among silos that do not fail grains over",
        Without = "a slow member can be declared dead, and then restarts",
    };

    public static readonly OrleansInternal LoadPublisherStep = new()
    {
        Name = $"the lifecycle step {LoadPublisherName}",
        Purpose = "limit the start's wait for the load of other silos",
        Without = "an unreachable member delays the start of the others",
    };

    // Types and members.

    public static readonly OrleansInternal Activations = new()
    {
        Name = "ActivationDirectory.FindTarget",
        Purpose = "deactivate the grains whose state a recovery or a restore has replaced",
        Without = "such a grain would serve the replaced state",
        IsRequired = true,
        Probe = static () => OrleansTypes.Has(ActivationsType, "Orleans.Runtime.IGrainContext FindTarget(Orleans.Runtime.GrainId)"),
    };

    public static readonly OrleansInternal GrainDirectory = new()
    {
        Name = GrainDirectoryClass,
        Purpose = "stop the grain directory of a silo whose start has failed",
        Without = "such a silo can occupy a CPU until the process exits",
        Probe = static () => OrleansTypes.Has($"{GrainDirectoryClass}, Orleans.Runtime"),
    };

    public static readonly OrleansInternal ConnectionRegistry = new()
    {
        Name = "the registration of silo connections",
        Purpose = "keep a connection open that has reached the successor of a crashed silo",
        Without = "calls to a restarted silo can be lost when its predecessor is declared dead",
        Probe = static () => OrleansTypes.Has(SiloConnectionType, "Orleans.Runtime.SiloAddress get_RemoteSiloAddress()")
            && OrleansTypes.Has(ConnectionType, "System.Threading.Tasks.Task get_Initialized()")
            && OrleansTypes.Has(
                ConnectionManagerType,
                "Void OnConnectionTerminated(Orleans.Runtime.SiloAddress, Orleans.Runtime.Messaging.Connection, System.Exception)"),
    };

    public static readonly OrleansInternal LogCategories = new()
    {
        Name = "the classes of some log categories",
        Purpose = "hide messages that report no fault",
        Without = "the log has repeated errors while a member is down",
        Probe = static () => Array.TrueForAll(
            [CancellationCategory, ClientDirectoryCategory, WatchdogCategory, $"{MembershipCategory}.MembershipTableManager"],
            static type => OrleansTypes.Has($"{type}, Orleans.Runtime")),
    };

    public static readonly OrleansInternal ErrorDelegates = new()
    {
        Name = "the error delegate of a stream's observer",
        Purpose = "see whether a subscriber of a prefix has an error handler",
        Without = "a subscriber that passes delegates fails at each gap until an operator skips it",
        Probe = static () => Array.TrueForAll(
            ["GenericAsyncObserver", "GenericAsyncBatchObserver"],
            static type => OrleansTypes.Has(
                $"Orleans.Streams.{type}`1, Orleans.Streaming",
                "System.Func`2[System.Exception,System.Threading.Tasks.Task] onErrorAsync")),
    };

    // Queue streams and the unit of work.

    public static readonly OrleansInternal SubscriberCalls = new()
    {
        Name = "the calls to a stream's subscriber",
        Purpose = "deliver the items of a queue stream",
        Without = "no item could leave its queue",
        IsRequired = true,
        Probe = static () => OrleansTypes.Has($"{DeliveryTokenClass}, Orleans.Streaming")
            && OrleansTypes.Has(
                HandshakeTokenType,
                "Orleans.Streams.StreamSequenceToken Token",
                $"Orleans.Streams.StreamHandshakeToken {DeliveryTokenFactory}(Orleans.Streams.StreamSequenceToken)")
            && OrleansTypes.Has(
                $"{SubscriberInterface}, Orleans.Streaming",
                "System.Threading.Tasks.Task ErrorInStream(Orleans.Runtime.GuidId, System.Exception, System.Threading.CancellationToken)",
                $"{HandshakeTask} DeliverBatch(Orleans.Runtime.GuidId, Orleans.Runtime.QualifiedStreamId, " +
                "Orleans.Streams.IBatchContainer, Orleans.Streams.StreamHandshakeToken, System.Threading.CancellationToken)"),
    };

    public static readonly OrleansInternal CallFilters = new()
    {
        Name = "the silo's list of incoming call filters",
        Purpose = "see each failure of a grain before the application's filters do",
        Without = "the outbox could publish the items of a call that has failed",
        IsRequired = true,
        Probe = static () =>
            OrleansTypes.Has(RuntimeClientType, "System.Collections.Generic.List`1[Orleans.IIncomingGrainCallFilter] grainCallFilters"),
    };

    public static readonly OrleansInternal Migration = new()
    {
        Name = "the keys with which a migration carries a grain's state",
        Purpose = "make a migrated grain read its state again",
        Without = "the changes of a failed call could be stored, or a change without its items",
        IsRequired = true,
        Probe = static () => OrleansTypes.Has("Orleans.Runtime.MigrationContext, Orleans.Core", "Void Dispose()")
            && OrleansTypes.TextOf("Orleans.Grain`1+LifecycleObserver, Orleans.Core.Abstractions", "StorageMigratedKey")
                == MigratedStateFlag
            && OrleansTypes.TextOf("Orleans.Core.StateStorageBridgeShared`1, Orleans.Runtime", "MigrationContextKey")
                == MigratedStatePrefix,
    };

    public static readonly OrleansInternal PubSub = new()
    {
        Name = "the record of a stream's subscriptions",
        Purpose = "find the subscribers of a queue stream",
        Without = "an item could be deleted before its subscribers have it",
        IsRequired = true,
        Probe = static () =>
            OrleansTypes.Has(PubSubRuntimeType, "Orleans.Streams.IStreamPubSub PubSub(Orleans.Streams.StreamPubSubType)")
            && OrleansTypes.Has(
                PubSubStateType,
                "System.Collections.Generic.HashSet`1[Orleans.Streams.PubSubSubscriptionState] Consumers",
                "System.Collections.Generic.HashSet`1[Orleans.Streams.PubSubPublisherState] Producers")
            && OrleansTypes.Has(
                "Orleans.Streams.PubSubPublisherState, Orleans.Streaming",
                "Orleans.Runtime.QualifiedStreamId Stream",
                "Orleans.Runtime.GrainId Producer"),
    };

    public static readonly OrleansInternal PubSubStorage = new()
    {
        Name = "the lookup of the storage for a stream's subscriptions",
        Purpose = "keep the subscriptions to queue streams out of a PubSubStore in memory",
        Without = "a restart could lose them",
        IsRequired = true,
        Probe = static () =>
            OrleansTypes.Has(PubSubStorageType, "Void .ctor(System.IServiceProvider, Microsoft.Extensions.Logging.ILoggerFactory)"),
    };

    private const string HandshakeTask = "System.Threading.Tasks.Task`1[Orleans.Streams.StreamHandshakeToken]";
}
