using Granary.Backup.Uploading;
using Granary.Settings;
using Granary.Snapshots;

namespace Granary.Hosting.Stores;

/// <summary>Runs the <see cref="BackupAgent"/> until the store closes, which is after the silo has made its last write.</summary>
internal sealed class BackupService(BackupAgent agent) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    public static void AddTo(IServiceCollection services, ServerOptions options, ILoggerFactory loggers)
    {
        services.AddSingleton(options.Backup).AddSingleton<BackupMonitor>();
        if (options.Backup.Url is not null)
        {
            var member = new SnapshotMember(0, options.Name, options.AdvertisedPeerUrls, options.AdvertiseClientUrls);
            var logger = loggers.CreateLogger<BackupAgent>();
            services.AddSingleton(provider => ActivatorUtilities.CreateInstance<BackupAgent>(provider, member, logger));
            services.AddSingleton<BackupService>();
        }
    }

    public void Start() => _running = agent.Run(_stopping.Token);

    // A hung network file system cannot be interrupted, so the wait is limited. After the cancellation, the agent no longer starts to read the store.
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _running.WaitAsync(2 * BackupAgent.FinalUploadTimeout, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
