using Granary.Grains.Replication;
using Granary.Hosting;
using Granary.Hosting.Lifetime;
using Granary.Settings;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Orleans.Server.Stores;

/// <summary>Runs the server in the background, and replaces it when it asks for a restart. The application keeps running.</summary>
internal sealed class SupervisedServer : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _draining = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ILogger _logger;
    private readonly Action<ISiloBuilder> _configureSilo;
    private volatile TaskCompletionSource<ServerRun> _current = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Exception? _failure;

    public SupervisedServer(ServerOptions options, OuterHost outer, Action<ISiloBuilder> configureSilo, TimeSpan callTimeout)
    {
        CallTimeout = callTimeout;
        _configureSilo = configureSilo;
        _logger = outer.Loggers?.CreateLogger("Granary") ?? NullLogger.Instance;

        // The server must not inherit the trace or the request context of its first caller.
        using (ExecutionContext.SuppressFlow())
        {
            Ended = Task.Run(() => Run(options, outer));
        }
    }

    public TimeSpan CallTimeout { get; }

    /// <summary>Completes with the failure that has ended the server for good, or with null after a stop.</summary>
    public Task<Exception?> Ended { get; }

    public bool IsRunning => _current.Task.IsCompleted;

    /// <summary>Keeps the running server open until the result is disposed of. Returns null if none is running.</summary>
    public ServerRun.Use? TryUseNow() => _current.Task is { IsCompleted: true } current ? current.Result.TryUse() : null;

    /// <summary>Waits until a server runs, and keeps it open until the result is disposed of. Returns null if none will.</summary>
    public async ValueTask<ServerRun.Use?> TryUse(TimeSpan timeout, CancellationToken cancellationToken)
    {
        while (!Ended.IsCompleted)
        {
            var current = _current.Task;
            if (!current.IsCompleted)
            {
                await Task.WhenAny(current, Ended).WaitAsync(timeout, cancellationToken);
            }
            else if ((await current).TryUse() is { } use)
            {
                return use;
            }
        }

        return null;
    }

    /// <summary>Asks the other members to keep the quorum, because the application is stopping, and still has state to save.</summary>
    public void BeginDrain() => _draining.TrySetResult();

    /// <summary>Ends the server for good, for a reason that it cannot notice itself.</summary>
    public void Fail(string reason)
    {
        _failure ??= new ServerFailedException(reason);
        _stopping.Cancel();
    }

    // The source is only canceled, because a fatal error and the host can both stop the server.
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Ended;
    }

    private async Task<Exception?> Run(ServerOptions options, OuterHost outer)
    {
        try
        {
            if (ProcessLimits.Check() is { } shortage)
            {
                return new SettingsException(shortage);
            }

            await RunUntilStop(options, outer);
            return _failure;
        }
        catch (Exception exception)
        {
            return _stopping.IsCancellationRequested && exception is OperationCanceledException ? _failure : exception;
        }
    }

    private async Task RunUntilStop(ServerOptions options, OuterHost outer)
    {
        // Set from such a failure until the next server has started.
        FullDiskFailure? fullDisk = null;
        for (; !_stopping.IsCancellationRequested; options = ServerRestart.OptionsAfter(options))
        {
            await (fullDisk?.WaitForSpace(_stopping.Token) ?? Task.CompletedTask);
            try
            {
                await GranaryServer.Start(options, _stopping.Token, _configureSilo, Supervise, outer);
            }
            catch (Exception) when (fullDisk is { HasSpace: false })
            {
                // The disk has filled up again during the start.
            }
        }

        async Task<bool> Supervise(GranaryServer started)
        {
            fullDisk = null;
            fullDisk = await ServeUntilEnd(started);
            return fullDisk is null && !_stopping.IsCancellationRequested;
        }
    }

    // Disposes of the server. Returns what its restart must wait for, if anything.
    private async Task<FullDiskFailure?> ServeUntilEnd(GranaryServer started)
    {
        await using var server = started;
        using var run = new ServerRun(server, CallTimeout);
        _current.SetResult(run);
        Task ended = server.Failed.WaitAsync(_stopping.Token);
        if (await Task.WhenAny(ended, _draining.Task) != ended)
        {
            server.Services.GetRequiredService<LocalPhase>().Enter(MemberPhase.Draining);
            await ended.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _current = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await run.End();
        if (_stopping.IsCancellationRequested || server is { NeedsRestart: true, FailedService: null })
        {
            return null;
        }

        var reason = await server.Failed;
        return FullDiskFailure.Of(run, reason, _logger) ?? throw new ServerFailedException(reason);
    }
}
