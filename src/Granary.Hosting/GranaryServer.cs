using Granary.Api.Calls;
using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Logging;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Hosting.Startup;
using Granary.Platform;
using Granary.Replication.Engines;
using Granary.Settings;

namespace Granary.Hosting;

/// <summary>One Granary server: one Orleans silo and the facade in one process, over storage that outlives both.</summary>
internal sealed partial class GranaryServer : IAsyncDisposable
{
    private readonly ResourceStack _resources = new();
    private readonly ServerContext _context;
    private readonly EngineModule _engine;
    private readonly TaskCompletionSource<string> _outOfMemory = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ServerStorage? _storage;
    private WebApplication? _app;
    private bool _hasStarted;
    private bool _isDisposed;

    private GranaryServer(ServerOptions options, Action<ISiloBuilder>? configureSilo, bool isProgram)
    {
        _context = new ServerContext(options, _resources.Add(new Diagnostics(options)), configureSilo, isProgram);
        _engine = EngineModule.For(_context);
        _resources.Add(new MemoryExhaustion(() => _outOfMemory.TrySetResult(MemoryExhaustion.Reason)));
    }

    public IServiceProvider Services => _app!.Services;

    /// <summary>
    /// Completes with the reason when the server can no longer write, its silo has been declared dead, a service of the application has failed,
    /// the process has run out of memory, or the server must be restarted.
    /// </summary>
    public Task<string> Failed { get; private set; } = null!;

    public bool IsOutOfMemory => _outOfMemory.Task.IsCompleted;

    /// <summary>Whether the server has asked to be replaced, and its log and its engine are intact.</summary>
    public bool NeedsRestart => _context.Restart.IsRequested && IsLogIntact && !_engine.Failed.IsCompleted;

    private bool IsLogIntact => _storage is null || _storage.Log.Failure is null || _storage.IsOutdated();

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
            var server = new GranaryServer(EngineModule.ByDirectory(options), configureSilo, isProgram);
            try
            {
                await server.RunPhases(cancellationToken);
                return server;
            }
            catch (Exception exception)
            {
                await using (server)
                {
                    if (!await server.CanRetryAfter(exception, cancellationToken))
                    {
                        throw;
                    }
                }
            }
        }
    }

    /// <summary>Stops accepting, finishes what is in flight for as long as the shutdown may take, then closes the storage.</summary>
    public ValueTask DisposeAsync() => Interlocked.Exchange(ref _isDisposed, true) ? default : _resources.DisposeAsync();

    [LoggerMessage(4, LogLevel.Information, "stopped: all calls finished or canceled, all data on disk")]
    private static partial void LogStopped(ILogger logger);

    // The whole start. Each phase adds what it acquires to the resources, which a failure or the stop releases in reverse.
    private async Task RunPhases(CancellationToken cancellationToken)
    {
        var (options, logger) = (_context.Options, _context.Diagnostics.Logger);
        _context.Diagnostics.LogAdvisories(options);
        var peer = await _engine.ReservePeerEndpoint(cancellationToken);
        var gateway = GatewayPort.Reserve(options, peer);

        // The two take about as long and use different parts of the machine.
        var opening = Task.Run(() => OpenStorage(cancellationToken), cancellationToken);
        var preparing = Task.Run(() => WebComposition.Prepare(_context, _engine, peer, gateway), cancellationToken);
        _storage = await opening;
        _app = await Compose(await preparing, _storage, cancellationToken);

        Failed = WhenFailed(_storage);
        await StartApplication(_app, cancellationToken);
        StartupLog.Ready(logger, options, _storage, Services);
    }

    private async Task<ServerStorage> OpenStorage(CancellationToken cancellationToken)
    {
        var scope = new ResourceStack();
        _resources.DeferAsync(() => CloseStorage(scope));
        try
        {
            return await _engine.OpenStorage(scope, cancellationToken);
        }
        catch (Exception exception) when (exception is not (SettingsException or EngineFailedException or OperationCanceledException))
        {
            throw new SettingsException(SystemErrors.Describe(exception));
        }
    }

    private async ValueTask CloseStorage(ResourceStack scope)
    {
        // Gauges read the store, so they are removed before it is closed.
        _context.Diagnostics.Meters.Dispose();
        var isClean = _hasStarted && _storage is { Log.Failure: null, StoreFailed.IsCompleted: false } && !_context.Restart.IsRequested;
        await scope.DisposeAsync();
        if (isClean)
        {
            LogStopped(_context.Diagnostics.Logger);
        }
    }

    private async Task<WebApplication> Compose(WebApplicationBuilder builder, ServerStorage storage, CancellationToken cancellationToken)
    {
        WebComposition.AddSecurity(builder.Services, _context, _engine);
        await _engine.AddStorage(builder.Services.AddSingleton(storage.TemporarySpace), storage, cancellationToken);
        if (_context.ConfigureSilo is { } configureSilo)
        {
            // Last, so that the application's services find everything running when they start.
            builder.UseOrleans(configureSilo);
        }

        var app = await WebComposition.Assemble(builder);
        _resources.DeferAsync(app.DisposeAsync);
        return app;
    }

    private async Task<string> WhenFailed(ServerStorage storage)
    {
        var member = _engine.FatalFailure(Services.GetRequiredService<SiloFailure>().Failed);
        var service = ServiceFailure.When(Services, _context.Diagnostics.Loggers);
        var first = Task.WhenAny(member, service, _outOfMemory.Task, _context.Restart.Requested);
        await Task.WhenAny(storage.Log.Failed, storage.StoreFailed, first);
        return storage.Log.Failure ?? storage.Replica.Store.Failure ?? await await first;
    }

    private async Task StartApplication(WebApplication app, CancellationToken cancellationToken)
    {
        _resources.DeferAsync(() => StopApplication(app));
        using var starting = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var started = app.StartAsync(starting.Token);
        if (await Task.WhenAny(started, _context.Restart.Requested, _engine.Failed) != started)
        {
            await starting.CancelAsync();
        }

        await started;
        _hasStarted = true;
    }

    private async ValueTask StopApplication(WebApplication app)
    {
        Services.GetService<QuietSiloStop>()?.Begin();
        using var deadline = new CancellationTokenSource(ServerContext.ShutdownTimeout);
        try
        {
            await Services.GetRequiredService<LongRunningCalls>().EndAll();
            await app.StopAsync(deadline.Token);
        }
        catch (Exception) when (!_hasStarted || Failed.IsCompleted)
        {
            // Orleans cannot stop a silo cleanly that never ran or has lost its membership table. That must not hide the stop's cause.
        }
    }

    // Throws the cause of a failed start if that is known, because the exception may be only the cancellation that followed.
    private async Task<bool> CanRetryAfter(Exception exception, CancellationToken cancellationToken)
    {
        if (_engine.Failed.IsCompleted && exception is not EngineFailedException)
        {
            throw new SettingsException(await _engine.Failed);
        }

        if (_app is not null && ServiceFailure.In(Services) is { } service)
        {
            throw new ServerFailedException($"cannot start: {service}");
        }

        if (NeedsRestart && !cancellationToken.IsCancellationRequested)
        {
            return true;
        }

        return StartFailures.Describe(exception, _context.Options) is { } failure ? throw new SettingsException(failure) : false;
    }
}
