using Granary.Api.Calls;
using Granary.Api.Membership;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Mvcc.Errors;
using Granary.Replication.Raft;
using Granary.Replication.Roles;
using Granary.Replication.Transitions;
using Granary.Settings;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Hosting.Engines;

/// <summary>Moves a running single server to the Raft engine. Its replica, its silo and its client connections stay.</summary>
/// <remarks>
/// The embedded log is closed and the replica flushed before the Raft directory appears, and the log is deleted only after that, so a crash
/// at any step loses nothing. To requests the change is a new term: writes are rejected and retried until it starts. Reads continue,
/// because no other member exists until the change is complete.
/// </remarks>
internal sealed partial class ClusterGrowth(
    ServerContext server, SiloPort port, ResourceStack resources, DataDirectory directory, DiskReplica disk, SoleLog log) : IClusterGrowth
{
    private readonly TaskCompletionSource<string> _failed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Lock _gate = new();
    private IServiceProvider _host = null!;
    private volatile Task<IMembers>? _growing;
    private volatile IMembers? _members;

    public IMembers? Members => _members;

    public bool HasStarted { get; private set; }

    /// <summary>Completes with the reason if the change, or later the member, has failed.</summary>
    public Task<string> Failed => _failed.Task;

    public void AddTo(IServiceCollection services)
    {
        MemberServices.AddTo(services, () => _growing ?? Task.CompletedTask);
        services.AddSingleton<IClusterGrowth>(host =>
        {
            _host = host;
            return this;
        });
    }

    public Task<IMembers> Grow()
    {
        var stopping = _host.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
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

    /// <exception cref="SettingsException">The server must stay able to return to its earlier release.</exception>
    public static void RefuseIfHeld(ServerOptions options)
    {
        if (options.HoldsUpgrade)
        {
            throw new SettingsException("a single server's change to the Raft engine cannot be undone: start it without --hold-upgrade");
        }
    }

    [LoggerMessage(11, LogLevel.Information, "changed to engine Raft: data in {Location}")]
    private static partial void LogGrown(ILogger logger, string location);

    // Checks what the change needs, because it cannot be undone.
    private (ServerOptions Options, PeerEndpoint Peer) Check()
    {
        try
        {
            RefuseIfHeld(server.Options);
            var options = EngineChoice.AsRaft(ServerRestart.OptionsAfter(server.Options));
            var peer = PeerEndpoint.Of(options);
            GatewayPort.Of(options, peer);
            PeerEndpoint.MustBeFree(options);
            SiloTls.Load(options.ListenPeerUrls[0], options, NullLoggerFactory.Instance);
            var objection = log.Failure ?? log.Shortage ?? (server.IsProgram || HasAddress(peer)
                ? null
                : $"its silo did not start with the address {peer.Advertised}: start it again with --engine=raft");
            return objection is null ? (options, peer) : throw new SettingsException(objection);
        }
        catch (Exception exception) when (exception is SettingsException or IOException)
        {
            throw CallErrors.Of(
                StatusCode.FailedPrecondition, $"etcdserver: this server cannot become a member of a cluster: {exception.Message}");
        }
    }

    private bool HasAddress(PeerEndpoint peer) =>
        _host.GetRequiredService<ILocalSiloDetails>().SiloAddress.Endpoint.Equals(peer.Advertised);

    private async Task<IMembers> ChangeEngine(ServerOptions options, PeerEndpoint peer, CancellationToken stopping)
    {
        try
        {
            var (replica, siloCluster) = (disk.Replica!, _host.GetRequiredService<ILocalSiloDetails>().ClusterId);

            // Most of the flush happens here, while writes continue.
            replica.Flush();
            log.CloseOwn();
            EtcdException.ThrowIf(log.Failure is null ? null : EtcdError.Stopped);
            replica.Flush();
            await Founding.Grow(RaftEngineSettings.Of(options, directory.Raft, tls: null), replica.State, siloCluster);

            var raft = new RaftModule(server with { Options = options }, port);
            var storage = await raft.StartMember(resources, directory, disk, stopping);
            _ = ReportFailure(raft, storage);
            var services = new ServiceCollection().AddSingleton(options);
            raft.AddMemberServices(services, peer);
            await raft.AddStorage(services, storage, stopping);
            var member = await _host.GetRequiredService<MemberServices>().Start(services, stopping);

            foreach (var service in member.GetServices<IHostedService>().OfType<BackgroundService>())
            {
                _ = ReportFailure(service, member);
            }

            _members = member.GetRequiredService<IMembers>();
            log.ContinueAs(storage.Log);
            _host.GetRequiredService<SoleLeadership>().ContinueAs(member.GetRequiredService<ILeadership>());
            server.Diagnostics.LogAdvisories(options);
            LogGrown(server.Diagnostics.Logger, storage.Location);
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

    private async Task ReportFailure(RaftModule raft, ServerStorage storage)
    {
        await Task.WhenAny(raft.Failed, storage.Log.Failed);
        _failed.TrySetResult(storage.Log.Failure ?? await raft.Failed);
    }

    private async Task ReportFailure(BackgroundService service, IServiceProvider member)
    {
        await service.ExecuteTask!.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (ServiceFailure.In(member) is { } failure)
        {
            _failed.TrySetResult(failure);
        }
    }
}
