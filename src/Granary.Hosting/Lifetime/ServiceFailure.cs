namespace Granary.Hosting.Lifetime;

/// <summary>
/// Finds a failed background service of the application. The host stops after such a failure, without distinguishing it from a requested stop.
/// </summary>
internal static partial class ServiceFailure
{
    /// <summary>A description of the failure; null if nothing has failed.</summary>
    public static string? In(IServiceProvider services) =>
        Find(services) is { } failed ? $"the service {failed.GetType().Name} has failed: {failed.ExecuteTask!.Exception!.GetBaseException().Message}" : null;

    /// <summary>Completes when a service fails, which is logged with all that is known of it.</summary>
    public static Task<string> When(IServiceProvider services, ILoggerFactory loggers)
    {
        var failed = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        services.GetRequiredService<IHostApplicationLifetime>().ApplicationStopping.Register(() =>
        {
            if (Find(services) is { } service)
            {
                Log.Failed(loggers.CreateLogger("Granary"), service.GetType().Name, service.ExecuteTask!.Exception!.GetBaseException());
                failed.TrySetResult(In(services)!);
            }
        });
        return failed.Task;
    }

    private static BackgroundService? Find(IServiceProvider services) =>
        services.GetServices<IHostedService>().OfType<BackgroundService>().FirstOrDefault(static service => service.ExecuteTask is { IsFaulted: true });

    private static partial class Log
    {
        [LoggerMessage(6, LogLevel.Critical, "The service {Service} has failed, so the server is stopping.")]
        public static partial void Failed(ILogger logger, string service, Exception exception);
    }
}
