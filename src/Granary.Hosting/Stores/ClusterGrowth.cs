using Granary.Api;
using Granary.Api.Calls;
using Granary.Api.Membership;
using Granary.Grains.Replication;
using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Mvcc.Errors;
using Granary.Settings;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;
using Orleans.Configuration;

namespace Granary.Hosting.Stores;

/// <summary>Moves a running single server to the Raft engine. Its replica, its silo and its client connections stay.</summary>
/// <remarks>
/// To requests the change is a new term: writes are rejected and retried until it starts. Reads continue, because no other member exists
/// until the change is complete. The store's container is closed, so the services that only a member has get a second one.
/// </remarks>
internal sealed partial class ClusterGrowth(
    ServerContext server,
    PeerNetwork network,
    ResourceStack resources,
    EmbeddedStorage storage,
    StoreContainer store,
    Action<RaftModule> onRaft) : IClusterGrowth
{
    private readonly TaskCompletionSource<string> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _gate = new();
    private volatile Task<IMembers>? _growing;
    private volatile StoreContainer? _member;
    private volatile IMembers? _members;

    public IMembers? Members => _members;

    public bool HasStarted { get; private set; }

    /// <summary>Completes with the reason if the change, or later the member, has failed.</summary>
    public Task<string> Failed => _failed.Task;

    public IReadOnlyList<IHostedService> HostedServices => _member?.HostedServices ?? [];

    private ILocalSiloDetails Silo => store.GetRequiredService<ILocalSiloDetails>();

    public Task<IMembers> Grow()
    {
        var stopping = store.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        lock (_gate)
        {
            if (_growing is null)
            {
                var (options, peer) = Check();
                EtcdException.ThrowIf(stopping.IsCancellationRequested ? EtcdError.Stopped : null);
                HasStarted = true;

                // The member's background work must not inherit this call's trace.
                using var detached = ExecutionContext.SuppressFlow();
                _growing = Task.Run(() => ChangeEngine(options, peer, stopping), CancellationToken.None);
            }

            return _growing;
        }
    }

    /// <summary>Waits for a change in progress, which the server's stop has canceled, and stops the member's services.</summary>
    public async Task Stop(CancellationToken cancellationToken)
    {
        if (_growing is Task growing)
        {
            await growing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        if (_member is { } member)
        {
            await member.Stop(cancellationToken);
        }
    }

    [LoggerMessage(11, LogLevel.Information, "changed to engine Raft: data in {Location}")]
    private static partial void LogGrown(ILogger logger, string location);

    // Checks what the change needs, because it cannot be undone.
    private (ServerOptions Options, PeerEndpoint Peer) Check()
    {
        try
        {
            RaftConversion.RefuseIfHeld(server.Options);
            var options = EngineChoice.AsRaft(ServerRestart.OptionsAfter(server.Options));
            var peer = PeerEndpoint.Of(options);
            GatewayPort.Of(options, peer);
            PeerEndpoint.MustBeFree(options);
            SiloTls.Load(options.ListenPeerUrls[0], options, NullLoggerFactory.Instance);
            var logError = storage.Log.FailureCause?.Message ?? storage.Log.NoSpaceReason;
            if (logError is not null)
            {
                throw new SettingsException(logError);
            }

            // A silo gets another address only by a restart.
            if (!server.CanRestart && !HasAddress(peer))
            {
                throw new SettingsException(
                    $"its silo did not start with the address {peer.Advertised}: start it again with --engine=raft");
            }

            return (options, peer);
        }
        catch (Exception exception) when (exception is SettingsException or IOException)
        {
            throw CallErrors.Of(
                StatusCode.FailedPrecondition, $"etcdserver: this server cannot become a member of a cluster: {exception.Message}");
        }
    }

    private bool HasAddress(PeerEndpoint peer) => Silo.SiloAddress.Endpoint.Equals(peer.Advertised);

    private async Task<IMembers> ChangeEngine(ServerOptions options, PeerEndpoint peer, CancellationToken stopping)
    {
        try
        {
            await RaftConversion.Convert(options, storage.Disk, CloseLog, Silo.ClusterId);
            var raft = new RaftModule(server with { Options = options }, network);
            var replicated = await raft.StartMember(resources, storage.Disk, stopping);
            onRaft(raft);
            _ = ReportFailure(raft, replicated);

            var member = await ComposeMember(raft, replicated, options, peer, stopping);
            _member = member;
            network.Connections.Use(member.GetRequiredService<SiloConnectionOptions>());
            await network.SingleServerTable.ContinueAs(member.GetRequiredService<IMembershipTable>(), stopping);
            await member.Start(stopping);

            _members = member.GetRequiredService<IMembers>();
            storage.Log.ContinueAs(replicated.Log);
            storage.LogErasure.ContinueAs(replicated.LogErasure);
            storage.Leadership.ContinueAs(replicated.Leadership);
            server.Diagnostics.LogAdvisories(options.Advisories);
            LogGrown(server.Diagnostics.Logger, replicated.Location);
            if (!HasAddress(peer))
            {
                server.Restart.Request($"its address is now {peer.Advertised}");
            }

            return _members;
        }
        catch (Exception exception)
        {
            var reason = $"the change to the Raft engine has failed: {SystemErrors.Describe(exception)}";
            _failed.TrySetResult(reason);
            throw CallErrors.Of(StatusCode.FailedPrecondition, $"etcdserver: {reason}");
        }
    }

    private void CloseLog()
    {
        storage.Log.CloseOwn();
        if (storage.Log.FailureCause is not null)
        {
            throw new EtcdException(EtcdError.Stopped);
        }
    }

    private async Task<StoreContainer> ComposeMember(
        RaftModule raft, ServerStorage replicated, ServerOptions options, PeerEndpoint peer, CancellationToken stopping)
    {
        var member = new StoreContainer();
        resources.DeferAsync(member.DisposeAsync);
        var services = member.Registrations;
        services.AddSingleton(options).AddSingleton(replicated.Replica).AddSingleton(replicated.Log).AddSingleton(replicated.Leadership);
        services.AddSingleton(store.GetRequiredService<ApiOptions>());
        services.AddSingleton(store.GetRequiredService<OtherReplicas>());
        services.AddSingleton(store.GetRequiredService<ReplicaSilos>());
        services.AddSingleton(store.GetRequiredService<LeaderConnection>());
        AdvertisedNameWatch.AddTo(services, peer);
        raft.AddStoreServices(services);
        await raft.AddSiloMembership(services, stopping);

        // The running silo keeps its identity.
        services.AddSingleton(Silo);
        member.Build(store);
        return member;
    }

    private async Task ReportFailure(RaftModule raft, ServerStorage replicated)
    {
        await Task.WhenAny(raft.Failed, replicated.Log.Failed);
        _failed.TrySetResult(replicated.Log.Failure ?? await raft.Failed);
    }
}
