using Granary.Api.Calls;
using Granary.Hosting.Engines;
using Granary.Hosting.Http;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Logging;
using Granary.Hosting.Membership;
using Granary.Hosting.Metrics;
using Granary.Hosting.NamedStores;
using Granary.Hosting.Startup;
using Granary.Hosting.Stores;
using Granary.Platform;
using Granary.Replication.Engines;
using Granary.Settings;
using Microsoft.Extensions.Options;

namespace Granary.Hosting;

/// <summary>One Granary server: the parts of the process, such as the silo and Kestrel, around a <see cref="StoreHost"/>.</summary>
internal sealed partial class GranaryServer : IAsyncDisposable
{
    private readonly ResourceStack _resources = new();
    private readonly ServerContext _context;
    private readonly PeerNetwork _network;
    private readonly StoreHost _store;
    private readonly TaskCompletionSource<string> _outOfMemory = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ServiceFailure? _serviceFailure;
    private WebApplication? _app;
    private bool _hasStarted;
    private bool _isDisposed;

    private GranaryServer(ServerOptions options, bool canRestart, OuterHost? outer)
    {
        var diagnostics = _resources.Add(new Diagnostics(options, outer is null ? null : StoreMeters.BesideApplication(), outer?.Loggers));
        _context = new ServerContext(options, diagnostics, canRestart) { Outer = outer };
        _network = _resources.Add(new PeerNetwork(_context));
        _store = new StoreHost(_context, _network, EngineModules.For(_context, _network));

        // An outer application watches the memory itself, because its silo must stop before this server does.
        if (outer is null)
        {
            var reason = MemoryExhaustion.Reason;
            _resources.Add(new MemoryExhaustion(() => _outOfMemory.TrySetResult(reason)));
        }

        _resources.DeferAsync(CloseStore);
    }

    public IServiceProvider Services => _app!.Services;

    /// <summary>
    /// Completes with the reason when the server can no longer write, its silo has been declared dead, a background service has failed,
    /// the process has run out of memory, or the server must be restarted.
    /// </summary>
    public Task<string> Failed { get; private set; } = null!;

    /// <summary>Describes the background service that has failed; null if none has.</summary>
    public string? FailedService => _serviceFailure?.Reason;

    public bool IsOutOfMemory => _outOfMemory.Task.IsCompleted;

    /// <summary>Whether the server has asked to be replaced, and its log and its engine are intact.</summary>
    public bool NeedsRestart => _context.Restart.IsRequested && IsLogIntact && !_store.EngineFailed.IsCompleted;

    private bool IsLogIntact => _store.Storage?.Log.Failure is null || _context.Restart.RepairsLog;

    /// <summary>Starts a server, and replaces it whenever it asks for a restart. Returns the last one.</summary>
    /// <param name="options">The server's settings.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    /// <param name="configureSilo">Adds the services that depend on the server's host. They replace the server's own.</param>
    /// <param name="supervise">
    /// Waits for the end of each started server, disposes of it, and returns whether to start another. If it is null, the first server that
    /// has started is returned, and serves until it is disposed.
    /// </param>
    /// <param name="outer">The application that owns the process, if it has a silo of its own.</param>
    /// <exception cref="SettingsException">The server cannot start.</exception>
    /// <exception cref="ServerFailedException">A service of the program has failed by then.</exception>
    public static async Task<GranaryServer> Start(
        ServerOptions options,
        CancellationToken cancellationToken,
        Action<ISiloBuilder>? configureSilo = null,
        Func<GranaryServer, Task<bool>>? supervise = null,
        OuterHost? outer = null)
    {
        HomeDirectory.Ensure();
        while (true)
        {
            var server = new GranaryServer(EngineModules.ByDirectory(options), canRestart: supervise is not null, outer);
            if (await server.TryStart(configureSilo, cancellationToken))
            {
                var restarts = supervise is not null && await supervise(server);
                if (!restarts)
                {
                    return server;
                }
            }

            options = ServerRestart.OptionsAfter(options);
        }
    }

    /// <summary>Stops accepting, finishes what is in flight for as long as the shutdown may take, then closes the store.</summary>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isDisposed, true) ? default : _resources.DisposeAsync();

    [LoggerMessage(4, LogLevel.Information, "stopped: all calls finished or canceled, all data on disk")]
    private static partial void LogStopped(ILogger logger);

    // Returns false if the server has asked for a restart during its start. A server that has not started is disposed.
    private async Task<bool> TryStart(Action<ISiloBuilder>? configureSilo, CancellationToken cancellationToken)
    {
        try
        {
            await RunPhases(configureSilo, cancellationToken);
            return true;
        }
        catch (Exception exception)
        {
            await using (this)
            {
                if (await CanRetryAfter(exception, cancellationToken))
                {
                    return false;
                }
            }

            throw;
        }
    }

    // The whole start. Each phase adds what it acquires to the resources, which a failure or the stop releases in reverse.
    private async Task RunPhases(Action<ISiloBuilder>? configureSilo, CancellationToken cancellationToken)
    {
        _context.Diagnostics.LogAdvisories(_context.Options.Advisories);
        await _network.Reserve(cancellationToken);

        // The two take about as long and use different parts of the machine.
        var refused = _resources.Add(CancellationTokenSource.CreateLinkedTokenSource(cancellationToken));
        var opening = Task.Run(() => _store.Open(refused.Token), cancellationToken);
        var preparing = Task.Run(() => ProcessComposition.CreateBuilder(_context, _network, _store), cancellationToken);

        // Opening may wait for a quorum, which never forms if the other members have refused the same settings.
        await ((Task)preparing).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (preparing.IsFaulted)
        {
            await refused.CancelAsync();
            await opening.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        else
        {
            await opening;
        }

        var builder = await preparing;
        await ProcessComposition.AddOpenStore(builder.Services, _context, _store, cancellationToken);
        builder.UseOrleans(silo => configureSilo?.Invoke(silo));
        _app = await BuildApplication(builder);

        _serviceFailure = new ServiceFailure(() => Services.GetServices<IHostedService>().Concat(_store.HostedServices));
        Failed = WhenFailed(_serviceFailure);
        await StartApplication(_app, cancellationToken);
        StartupLog.Ready(_context.Diagnostics.Logger, _context.Options, _store.Storage!, Services);
    }

    private async Task<WebApplication> BuildApplication(WebApplicationBuilder builder)
    {
        var app = builder.Build();
        _resources.DeferAsync(app.DisposeAsync);
        _store.Build(app.Services);

        // Building the silo takes longest, so the handlers are built concurrently with it.
        var silo = Task.Run(app.Services.GetRequiredService<Silo>, CancellationToken.None);
        RequestDelegate serveDefault = HttpComposition.CreateDispatcher(app.Services, _context.Options).Serve;
        var router = app.Services.GetRequiredService<NamedStoreSet>().Router;
        app.Run(http => router.Serve(http, serveDefault));
        await silo;
        app.Services.BeginInstruments();
        return app;
    }

    private async Task<string> WhenFailed(ServiceFailure services)
    {
        var serviceFailed = services.WhenFailed(Services.GetRequiredService<IHostApplicationLifetime>(), _context.Diagnostics.Logger);
        var first = await Task.WhenAny(_store.WhenFailed(), WhenSiloFailed(), serviceFailed, _outOfMemory.Task, _context.Restart.Requested);

        // A failed write may have caused any of the others.
        return _store.WriteFailure ?? await first;
    }

    private async Task<string> WhenSiloFailed()
    {
        var reason = await Services.GetRequiredService<SiloFailure>().Failed;
        if (!_store.RestartsFailedSilo)
        {
            return reason;
        }

        _context.Restart.Request(reason);
        return await _context.Restart.Requested;
    }

    private async Task StartApplication(WebApplication app, CancellationToken cancellationToken)
    {
        _resources.DeferAsync(() => StopApplication(app));
        using var starting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var started = app.StartAsync(starting.Token);
        if (await Task.WhenAny(started, Failed) != started)
        {
            await starting.CancelAsync();
        }

        await started;
        _hasStarted = true;
    }

    private async ValueTask StopApplication(WebApplication app)
    {
        Services.GetService<QuietSiloStop>()?.Begin();
        using var deadline = new CancellationTokenSource(Services.GetRequiredService<IOptions<HostOptions>>().Value.ShutdownTimeout);
        try
        {
            var namedStores = Services.GetRequiredService<NamedStoreSet>();
            await Task.WhenAll(Services.GetRequiredService<LongRunningCalls>().EndAll(), namedStores.CloseToClients());
            await app.StopAsync(deadline.Token);
        }
        catch (Exception) when (!_hasStarted || Failed.IsCompleted)
        {
            // Orleans cannot stop a silo cleanly that never ran or has lost its membership table. That must not hide the stop's cause.
        }
    }

    private async ValueTask CloseStore()
    {
        // Gauges read the store, so they are removed before it is closed.
        _context.Diagnostics.Meters.Dispose();
        var isClean = _hasStarted && _store.WriteFailure is null && !_context.Restart.IsRequested;
        await _store.DisposeAsync();
        if (isClean)
        {
            LogStopped(_context.Diagnostics.Logger);
        }
    }

    // Throws the cause of a failed start if that is known, because the exception may be only the cancellation that followed.
    private async Task<bool> CanRetryAfter(Exception exception, CancellationToken cancellationToken)
    {
        if (_store.EngineFailed.IsCompleted && exception is not EngineFailedException)
        {
            throw new SettingsException(await _store.EngineFailed);
        }

        if (FailedService is { } service)
        {
            throw new ServerFailedException($"cannot start: {service}");
        }

        if (NeedsRestart && !cancellationToken.IsCancellationRequested)
        {
            return true;
        }

        if (exception is OperationCanceledException && !cancellationToken.IsCancellationRequested && Failed is { IsCompleted: true })
        {
            throw new ServerFailedException($"cannot start: {await Failed}");
        }

        if (StartFailures.Describe(exception, _context.Options) is { } failure)
        {
            throw new SettingsException(failure);
        }

        return false;
    }
}
