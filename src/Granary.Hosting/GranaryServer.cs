using System.Net;
using System.Net.Sockets;
using Granary.Api;
using Granary.Api.Audit;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Grains.Hosting;
using Granary.Grains.Identity;
using Granary.Hosting.Configuration;
using Granary.Hosting.Data;
using Granary.Hosting.Jwt;
using Granary.Hosting.Listening;
using Granary.Hosting.Logging;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Hosting.Tls;
using Granary.Replication.Engines;
using Granary.Replication.Raft;
using Granary.Replication.Roles;
using Microsoft.AspNetCore.Connections;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Runtime.MembershipService;

namespace Granary.Hosting;

/// <summary>One Granary server: one Orleans silo and the facade in one process, over storage that outlives both.</summary>
internal sealed partial class GranaryServer : IAsyncDisposable
{
    /// <summary>How long a stopping server continues to serve the calls in flight.</summary>
    public static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(10);

    /// <summary>The time after which a stopping process exits, whatever it is still waiting for.</summary>
    public static readonly TimeSpan ExitTimeout = 2 * ShutdownTimeout;

    private readonly Diagnostics _diagnostics;
    private readonly ServerStorage _storage;
    private readonly WebApplication _app;
    private readonly ServerRestart _restart;
    private bool _hasStarted;
    private bool _isDisposed;

    private GranaryServer(Diagnostics diagnostics, ServerStorage storage, WebApplication app, ServerRestart restart)
    {
        _diagnostics = diagnostics;
        _storage = storage;
        _app = app;
        _restart = restart;
        var siloFailed = app.Services.GetRequiredService<SiloFailure>().Failed;
        if (storage.Cluster is RaftEngine)
        {
            // Exiting would take a voter away until a supervisor restarts it.
            restart.RequestWhen(siloFailed);
        }

        Failed = WhenFailed(storage.Cluster is RaftEngine { Failed: var engineFailed } ? engineFailed : siloFailed, ServiceFailure.When(app.Services, diagnostics.Loggers));
    }

    public IServiceProvider Services => _app.Services;

    /// <summary>
    /// Completes with the reason when the server can no longer write, its silo has been declared dead, a service of the application has failed,
    /// or it must be restarted.
    /// </summary>
    public Task<string> Failed { get; }

    // How long a server that can no longer write reports that to health checks before it exits.
    private static readonly TimeSpan FailureNotice = TimeSpan.FromSeconds(2);

    /// <summary>Runs until the process is asked to stop, then finishes the calls in flight. A server that asks for a restart is replaced within the process.</summary>
    /// <exception cref="SettingsException">The server cannot start.</exception>
    /// <exception cref="ServerFailedException">The server can no longer write, its silo was declared dead, or a service has failed.</exception>
    public static async Task Run(ServerOptions options, CancellationToken cancellationToken, Action<ISiloBuilder>? configureSilo = null)
    {
        if (options.Raft.IsWitness)
        {
            await Witness.Run(options, cancellationToken);
            return;
        }

        while (await ServeUntilRestart(options, configureSilo, cancellationToken) && !cancellationToken.IsCancellationRequested)
        {
            options = ServerRestart.OptionsAfter(options);
        }
    }

    /// <summary>Starts a server; it serves when this returns, and until it is disposed.</summary>
    /// <param name="options">The server's settings.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    /// <param name="configureSilo">Adds the embedding application's configuration to the silo.</param>
    /// <param name="isProgram">Whether the process exists only for this server, and notifies systemd of its state.</param>
    /// <exception cref="SettingsException">The server cannot start.</exception>
    /// <exception cref="ServerFailedException">A service of the program has failed by then.</exception>
    public static async Task<GranaryServer> Start(ServerOptions options, CancellationToken cancellationToken, Action<ISiloBuilder>? configureSilo = null, bool isProgram = false)
    {
        HomeDirectory.Ensure();
        for (; ; options = ServerRestart.OptionsAfter(options))
        {
            if (await TryStart(EngineChoice.ByDirectory(options), configureSilo, isProgram, cancellationToken) is { } server)
            {
                return server;
            }
        }
    }

    /// <summary>Stops accepting, finishes what is in flight for as long as the shutdown may take, then closes the storage.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_isDisposed)
        {
            return;
        }

        _isDisposed = true;
        Services.GetService<QuietSiloStop>()?.Begin();
        using var deadline = new CancellationTokenSource(ShutdownTimeout);
        try
        {
            await Services.GetRequiredService<LongRunningCalls>().EndAll();
            await _app.StopAsync(deadline.Token);
        }
        catch (Exception) when (!_hasStarted || Failed.IsCompleted)
        {
            // Orleans cannot stop a silo cleanly that never ran or has lost its membership table. That must not hide the failure that caused the stop.
        }
        finally
        {
            // Runs even if a service of the application has thrown.
            await _app.DisposeAsync();

            // Gauges read the store, so they are removed before it is closed.
            _diagnostics.Meters.Dispose();
            var failed = _storage.Log.Failure is not null;
            _storage.Dispose();
            if (_hasStarted && !failed && !_restart.IsRequested)
            {
                Log.Stopped(_diagnostics.Loggers.CreateLogger("Granary"));
            }

            _diagnostics.Dispose();
        }
    }

    // Returns whether the server has asked for a restart.
    private static async Task<bool> ServeUntilRestart(ServerOptions options, Action<ISiloBuilder>? configureSilo, CancellationToken cancellationToken)
    {
        using var watchdog = new CancellationTokenSource();
        await using var server = await Start(options, cancellationToken, configureSilo, isProgram: true);
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, server._app.Lifetime.ApplicationStopping);
        await ((Task)server.Failed).WaitAsync(stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (ServiceFailure.In(server.Services) is { } service)
        {
            throw Failure($"exiting: {service}");
        }

        if (server._restart.IsRequested && server._storage is { Log.Failure: null, Cluster: not RaftEngine { Failed.IsCompleted: true } })
        {
            LimitStop($"exiting, because the server could not be stopped in time: {await server._restart.Requested}");
            return !stopping.IsCancellationRequested;
        }

        if (server.Failed.IsCompleted)
        {
            var failure = Failure($"exiting, because writes are no longer possible: {await server.Failed}");
            await Task.Delay(FailureNotice, stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw failure;
        }

        return false;

        ServerFailedException Failure(string cause)
        {
            LimitStop(cause);
            return new ServerFailedException(cause);
        }

        // Every stop has the same time limit as one after a signal.
        void LimitStop(string cause)
        {
            watchdog.Token.Register(() =>
            {
                new StandardError(options.LogFormat).Fail(cause);
                Environment.Exit(ServerFailedException.ExitCode);
            });
            watchdog.CancelAfter(ExitTimeout);
        }
    }

    // Returns null if the server has asked for a restart before it was ready.
    private static async Task<GranaryServer?> TryStart(ServerOptions options, Action<ISiloBuilder>? configureSilo, bool isProgram, CancellationToken cancellationToken)
    {
        var diagnostics = new Diagnostics(options);
        var loggers = diagnostics.Loggers;
        var restart = new ServerRestart(loggers.CreateLogger("Granary"));
        foreach (var advisory in options.Advisories)
        {
            Log.Advisory(loggers.CreateLogger("Granary"), advisory);
        }

        WebApplicationBuilder builder;
        ServerStorage storage;
        try
        {
            var peer = options.IsCluster ? await PeerEndpoint.Reserve(options, loggers.CreateLogger("Granary"), cancellationToken) : null;
            var gateway = GatewayPort.Reserve(options, peer);

            // The two take about as long and use different parts of the machine.
            var opening = Task.Run(() => OpenStorage(options, diagnostics, cancellationToken), cancellationToken);
            builder = WebComposition.Prepare(options, peer, gateway, restart, diagnostics.Meters, isProgram);
            storage = await opening;
        }
        catch
        {
            diagnostics.Dispose();
            throw;
        }

        storage.AddTo(builder.Services);
        WebApplication app;
        try
        {
            if (options.AuditLog is { } audit)
            {
                builder.Services.AddSingleton(OpenAuditLog(audit));
            }

            var simple = new SimpleTokens(options.AuthTokenTtl, TimeProvider.System);
            builder.Services.AddSingleton<ITokens>(options.Jwt is { } jwt ? new JwtTokens(jwt, TimeProvider.System, loggers.CreateLogger<JwtTokens>()) : simple);
            builder.Services.AddSingleton<ISessions>(simple);
            WebComposition.AddTls(builder.Services, options, loggers);
            PeerTls.SecureGateway(builder.Services, options, loggers);
            IReadOnlyList<string> earlierSilos = [];
            if (storage.Cluster is { } engine)
            {
                var tls = storage.PeerTls;
                await (tls?.RegisterCertificate(options.Name, cancellationToken) ?? Task.CompletedTask);
                builder.Services.AddOptions<SiloConnectionOptions>().Configure<PeerTraffic>((connections, traffic) =>
                {
                    tls?.Secure(connections);
                    traffic.Count(connections);
                });

                var name = await engine.WhenAvailable(engine.ReadClusterName, loggers.CreateLogger<ClusterJoin>(), cancellationToken);
                builder.Services.Configure<ClusterOptions>(cluster => (cluster.ClusterId, cluster.ServiceId) = (name, "granary"));
                earlierSilos = await engine.WhenAvailable(
                    () => engine.ReadSiloAddresses(cancellationToken), loggers.CreateLogger<ClusterJoin>(), cancellationToken);
            }

            SiloIdentity.AddTo(builder.Services, earlierSilos);
            if (configureSilo is not null)
            {
                // Last, so that the application's services find everything running when they start.
                builder.UseOrleans(configureSilo);
            }

            app = await WebComposition.Assemble(builder);
        }
        catch (Exception exception)
        {
            storage.Dispose();
            diagnostics.Dispose();
            if (exception is EngineFailedException failed)
            {
                throw new SettingsException(ServerStorage.Describe(failed, options));
            }

            throw;
        }

        var server = new GranaryServer(diagnostics, storage, app, restart);
        try
        {
            using var starting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            var started = server._app.StartAsync(starting.Token);
            if (storage.Cluster is RaftEngine raft && await Task.WhenAny(started, restart.Requested, raft.Failed) != started)
            {
                await starting.CancelAsync();
            }

            await started;
        }
        catch (Exception exception)
        {
            var service = ServiceFailure.In(server.Services);
            await server.DisposeAsync();
            if (storage.Cluster is RaftEngine { Failed.IsCompleted: true } raft)
            {
                throw new SettingsException(await raft.Failed);
            }

            if (service is null && restart.IsRequested && !cancellationToken.IsCancellationRequested)
            {
                return null;
            }

            if (service is not null)
            {
                throw new ServerFailedException($"cannot start: {service}");
            }

            if (StartFailure(exception, options) is { } failure)
            {
                throw new SettingsException(failure);
            }

            throw;
        }

        server._hasStarted = true;
        var logger = loggers.CreateLogger("Granary");
        Log.Started(logger, ProductVersion.Granary, options.Engine, storage.Place, storage.Replica.State.Revision, storage.Replica.State.Term);
        LogUrls(logger, options, app.Services.GetRequiredService<BoundUrls>());
        if (app.Services.GetService<GatewayPort>() is { } orleans)
        {
            var cluster = app.Services.GetRequiredService<ILocalSiloDetails>().ClusterId;
            Log.ListeningForOrleansClients(logger, orleans.Advertised, cluster);
        }

        if (logger.IsEnabled(LogLevel.Debug))
        {
            var budget = GC.GetConfigurationVariables().GetValueOrDefault("GCGen0MaxBudget");
            Log.AllocationBudget(logger, budget);
        }

        Log.Ready(logger);
        return server;
    }

    private static void LogUrls(ILogger logger, ServerOptions options, BoundUrls urls)
    {
        foreach (var (url, purpose) in urls.All)
        {
            Log.Listening(logger, purpose switch { ListenerPurpose.Http => "HTTP requests", ListenerPurpose.Monitoring => "health checks and metrics", _ => "client requests" }, url.Text);
            if (purpose.HasFlag(ListenerPurpose.Grpc) && !url.IsSecure && options.Tls.HasCertificate)
            {
                Log.Plain(logger, url.Text);
            }
        }

        if (options.EnableConsole && options.EnableGrpcGateway && urls.Console is { } console)
        {
            Log.Listening(logger, "the console", console);
        }
    }

    private async Task<string> WhenFailed(Task<string> member, Task<string> service)
    {
        await Task.WhenAny(_storage.Log.Failed, member, service, _restart.Requested);
        return _storage.Log.Failure ?? await await Task.WhenAny(member, service, _restart.Requested);
    }

    private static string? StartFailure(Exception exception, ServerOptions options) => exception switch
    {
        SocketException or { InnerException: AddressInUseException } => $"cannot listen on {string.Join(", ", options.AllListenUrls)}: {SystemErrors.OfListener(exception)}",
        OrleansClusterConnectivityCheckFailedException =>
            "cannot join the cluster, because a running member does not respond at its peer URL: check the firewall, --initial-advertise-peer-urls and the peer TLS settings of all members",
        EngineFailedException failed => ServerStorage.Describe(failed, options),
        _ => null,
    };

    private static AuditLog OpenAuditLog(string target)
    {
        try
        {
            return new AuditLog(target, TimeProvider.System);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException)
        {
            throw new SettingsException($"--audit-log: {target} cannot be written: {SystemErrors.OfFile(exception, target)}");
        }
    }

    private static async Task<ServerStorage> OpenStorage(
        ServerOptions options, Diagnostics diagnostics, CancellationToken cancellationToken)
    {
        try
        {
            return await ServerStorage.Open(options, diagnostics.Loggers, diagnostics.Meters, cancellationToken);
        }
        catch (Exception exception) when (exception is not (SettingsException or OperationCanceledException))
        {
            throw new SettingsException(SystemErrors.Describe(exception));
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Information, "granary {Version}: engine {Engine}, data in {Place}, revision {Revision}, term {Term}")]
        public static partial void Started(ILogger logger, string version, Engine engine, string place, long revision, long term);

        [LoggerMessage(2, LogLevel.Information, "serving {Service} on {Url}")]
        public static partial void Listening(ILogger logger, string service, string url);

        [LoggerMessage(9, LogLevel.Information, "serving Orleans clients on {Endpoint}, with cluster ID {ClusterId}")]
        public static partial void ListeningForOrleansClients(ILogger logger, IPEndPoint endpoint, string clusterId);

        [LoggerMessage(8, LogLevel.Debug, "the garbage collector's generation 0 budget is {Bytes} bytes")]
        public static partial void AllocationBudget(ILogger logger, object? bytes);

        [LoggerMessage(5, LogLevel.Warning, "{Url} is not secured by TLS, although a certificate is configured: listen on https:// to use it")]
        public static partial void Plain(ILogger logger, string url);

        [LoggerMessage(7, LogLevel.Warning, "{Advisory}")]
        public static partial void Advisory(ILogger logger, string advisory);

        [LoggerMessage(3, LogLevel.Information, "ready to serve client requests")]
        public static partial void Ready(ILogger logger);

        [LoggerMessage(4, LogLevel.Information, "stopped: all calls finished or canceled, all data on disk")]
        public static partial void Stopped(ILogger logger);
    }
}
