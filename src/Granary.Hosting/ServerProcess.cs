using Granary.Hosting.Lifetime;
using Granary.Hosting.Logging;
using Granary.Hosting.Memory;
using Granary.Hosting.Witnesses;
using Granary.Settings;
using Microsoft.Extensions.Hosting.Systemd;

namespace Granary.Hosting;

/// <summary>The life of a process that exists for one server or witness.</summary>
internal static class ServerProcess
{
    /// <summary>The time after which a stopping process exits, whatever it is still waiting for.</summary>
    public static readonly TimeSpan ExitTimeout = ExitTimeoutFor(ServerContext.ShutdownTimeout);

    // How long a server that can no longer write reports that to health checks before it exits.
    private static readonly TimeSpan FailureNotice = TimeSpan.FromSeconds(2);

    /// <summary>The exit timeout of a server whose application may have changed the shutdown timeout.</summary>
    public static TimeSpan ExitTimeoutFor(TimeSpan shutdownTimeout) =>
        shutdownTimeout == Timeout.InfiniteTimeSpan ? shutdownTimeout : shutdownTimeout + ServerContext.ShutdownTimeout;

    /// <summary>Runs until the process is asked to stop. A server that asks for a restart is replaced within the process.</summary>
    /// <exception cref="SettingsException">The server cannot start.</exception>
    /// <exception cref="ServerFailedException">The server cannot write or is out of memory, or its silo or a service failed.</exception>
    public static async Task Run(ServerOptions options, CancellationToken cancellationToken)
    {
        using var outOfMemory = new OutOfMemoryExit(options.LogFormat);
        if (options.Raft.IsWitness)
        {
            await Witness.Run(options, cancellationToken);
            return;
        }

        await GranaryServer.Start(options, cancellationToken, AddProgramServices, Supervise);

        async Task<bool> Supervise(GranaryServer server)
        {
            var needsRestart = await ServeUntilStop(server, options, cancellationToken);
            return needsRestart && !cancellationToken.IsCancellationRequested;
        }
    }

    // A program that embeds the server decides about these itself: systemd's notifications, and forced garbage collections.
    private static void AddProgramServices(ISiloBuilder silo) => silo.Services
        .AddSystemd().AddSingleton<ISystemdNotifier, RestartingNotifier>()
        .AddSingleton<IServerHeap, ServerHeap>().AddHostedService<MemoryReturn>()
        .AddSingleton(new OwnCommandLine());

    // Disposes of the server, and returns whether it has asked for a restart.
    private static async Task<bool> ServeUntilStop(GranaryServer started, ServerOptions options, CancellationToken cancellationToken)
    {
        using var watchdog = new CancellationTokenSource();
        await using var server = started;
        var lifetime = server.Services.GetRequiredService<IHostApplicationLifetime>();
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, lifetime.ApplicationStopping);
        await ((Task)server.Failed).WaitAsync(stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (server.FailedService is { } service)
        {
            throw Failure($"exiting: {service}");
        }

        if (server.IsOutOfMemory)
        {
            throw Failure($"exiting: {MemoryExhaustion.Reason}");
        }

        if (server.NeedsRestart)
        {
            LimitStop($"exiting, because the server could not be stopped in time: {await server.Failed}");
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
}
