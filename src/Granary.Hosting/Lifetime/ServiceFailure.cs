namespace Granary.Hosting.Lifetime;

/// <summary>Finds a failed background service. The host stops after such a failure just as it does on request.</summary>
/// <param name="services">Returns the hosted services of the application and of the store.</param>
internal sealed partial class ServiceFailure(Func<IEnumerable<IHostedService>> services)
{
    /// <summary>A description of the failure; null if nothing has failed.</summary>
    public string? Reason => Find() is { } service ? Describe(service) : null;

    /// <summary>Completes when a service fails, which is logged with its exception.</summary>
    public Task<string> WhenFailed(IHostApplicationLifetime lifetime, ILogger logger)
    {
        var failed = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        lifetime.ApplicationStopping.Register(() =>
        {
            if (Find() is { } service)
            {
                var cause = CauseOf(service);
                Log.Failed(logger, service.GetType().Name, cause);
                failed.TrySetResult(Describe(service));
            }
        });
        return failed.Task;
    }

    private static Exception CauseOf(BackgroundService service) => service.ExecuteTask!.Exception!.GetBaseException();

    private static string Describe(BackgroundService service) =>
        $"the service {service.GetType().Name} has failed: {CauseOf(service).Message}";

    private BackgroundService? Find() =>
        services().OfType<BackgroundService>().FirstOrDefault(static service => service.ExecuteTask is { IsFaulted: true });

    private static partial class Log
    {
        [LoggerMessage(6, LogLevel.Critical, "The service {Service} has failed, so the server is stopping.")]
        public static partial void Failed(ILogger logger, string service, Exception exception);
    }
}
