using Granary.Hosting.Internals;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Startup;
using Granary.Orleans.Server.Stores;

namespace Granary.Orleans.Server.Silos;

/// <summary>Lets the store of this process stop cleanly when the application's silo cannot.</summary>
internal sealed partial class SiloExit(IFatalErrorHandler orleans, ApplicationStore store) : IFatalErrorHandler
{
    // For the last writes after the shutdown timeout, and for the store's stop before a fatal exit.
    private static readonly TimeSpan Grace = TimeSpan.FromSeconds(3);

    public static void AddTo(IServiceCollection services)
    {
        services.Decorate<IFatalErrorHandler>(static (inner, all) => new SiloExit(inner, all.GetRequiredService<ApplicationStore>()));
        services.Decorate<IHostedService>(OrleansInternals.HostedService.FindIn(services), static (silo, provider) =>
        {
            var store = provider.GetRequiredService<ApplicationStore>();
            var logger = provider.GetRequiredService<ILogger<SiloExit>>();
            return new HostedStep(silo.StartAsync, timeout => Stop(silo, store, logger, timeout));
        });
    }

    public bool IsUnexpected(Exception exception) => orleans.IsUnexpected(exception);

    // Orleans' handler ends the process, so a leader hands over first.
    public void OnFatalException(object? sender = null, string? context = null, Exception? exception = null)
    {
        Task.WaitAny([Task.Run(() => store.DisposeAsync().AsTask())], Grace);
        orleans.OnFatalException(sender, context, exception);
    }

    // Without a store, Orleans retries its membership writes for minutes after the shutdown timeout.
    private static async Task Stop(IHostedService silo, ApplicationStore store, ILogger logger, CancellationToken timeout)
    {
        var stopping = silo.StopAsync(timeout);
        await ((Task)Task.WhenAny(stopping, store.Server?.Ended ?? stopping)).WaitAsync(timeout)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!stopping.IsCompleted && !timeout.IsCancellationRequested && await store.Routes.Review() is { IsLocal: false })
        {
            // The replica has failed, and the grains save through another instance.
            await stopping.WaitAsync(timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        await stopping.WaitAsync(Grace, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (stopping.IsCompleted)
        {
            await stopping;
        }
        else
        {
            LogAbandoned(logger);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Error,
        "The application may have lost state in this stop, because its silo has not finished. Either the store has failed or has no " +
        "quorum, so stop all instances together, or the stop needs a longer HostOptions.ShutdownTimeout.")]
    private static partial void LogAbandoned(ILogger logger);
}
