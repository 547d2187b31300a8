using System.Diagnostics;
using Granary.Hosting.Startup;

namespace Granary.Orleans.Server.Silos;

/// <summary>Turns a stop during the application's start, which may wait for a quorum for minutes, into an ordinary stop.</summary>
/// <remarks>
/// .NET's host throws the cancellation from <c>Run</c>, so that the process aborts, and does not stop the services that have started. No
/// hosted service can prevent that, because those after it throw too. A program that calls <c>StartAsync</c> itself still gets the
/// cancellation, since it would otherwise continue as if the host had started.
/// </remarks>
internal sealed partial class InterruptedStart(IHost host) : IHost, IAsyncDisposable
{
    private bool _isInterrupted;

    public IServiceProvider Services => host.Services;

    private ILogger Logger => Services.GetRequiredService<ILogger<InterruptedStart>>();

    public static void AddTo(IServiceCollection services)
    {
        if (services.Effective<IHost>() is not null)
        {
            services.Decorate<IHost>(static (host, _) => new InterruptedStart(host));
        }
    }

    public async Task StartAsync(CancellationToken cancellationToken = default)
    {
        var stopping = Services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping;
        var isInRun = IsCalledByRun();
        try
        {
            await host.StartAsync(cancellationToken);
        }
        catch (Exception exception) when (isInRun && stopping.IsCancellationRequested && IsCancellation(exception))
        {
            _isInterrupted = true;
            LogInterrupted(Logger);
        }
    }

    public async Task StopAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await host.StopAsync(cancellationToken);
        }
        catch (Exception exception) when (_isInterrupted)
        {
            LogUnstarted(Logger, exception);
        }
    }

    public void Dispose() => host.Dispose();

    public ValueTask DisposeAsync()
    {
        if (host is IAsyncDisposable disposable)
        {
            return disposable.DisposeAsync();
        }

        host.Dispose();
        return default;
    }

    // Run is an extension method, so only the stack shows it: as RunAsync, or as the state machine of that method.
    private static bool IsCalledByRun() => new StackTrace().GetFrames().Select(static frame => frame.GetMethod()).Any(static method =>
        method?.DeclaringType?.DeclaringType == typeof(HostingAbstractionsHostExtensions)
        || (method?.DeclaringType == typeof(HostingAbstractionsHostExtensions) && method.Name == "RunAsync"));

    private static bool IsCancellation(Exception exception) => exception is AggregateException concurrent
        ? concurrent.InnerExceptions.All(IsCancellation)
        : exception is OperationCanceledException or OrleansLifecycleCanceledException;

    [LoggerMessage(1, LogLevel.Information, "The application was asked to stop before it had started.")]
    private static partial void LogInterrupted(ILogger logger);

    [LoggerMessage(2, LogLevel.Debug, "A service that had not started could not be stopped.")]
    private static partial void LogUnstarted(ILogger logger, Exception exception);
}
