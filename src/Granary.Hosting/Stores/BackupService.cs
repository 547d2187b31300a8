using Granary.Backup.Uploading;
using Granary.Settings;
using Granary.Snapshots;

namespace Granary.Hosting.Stores;

/// <summary>Runs the <see cref="BackupAgent"/> for the lifetime of the store.</summary>
internal sealed class BackupService(BackupAgent agent) : IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task _running = Task.CompletedTask;

    public static void AddTo(IServiceCollection services, ServerOptions options)
    {
        services.AddSingleton(options.Backup).AddSingleton<BackupMonitor>();
        if (options.Backup.Url is not null)
        {
            var member = new SnapshotMember(0, options.Name, options.AdvertisedPeerUrls, options.AdvertiseClientUrls);
            services.AddSingleton(provider => ActivatorUtilities.CreateInstance<BackupAgent>(provider, member));
            services.AddSingleton<BackupService>();
        }
    }

    public void Start() => _running = agent.Run(_stopping.Token);

    // A hung network file system cannot be interrupted, so the wait is limited. After the cancellation, the agent no longer starts to read the store.
    public async Task Stop()
    {
        await _stopping.CancelAsync();
        await _running.WaitAsync(2 * BackupAgent.FinalUploadTimeout, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Dispose()
    {
        if (_running.IsCompleted)
        {
            _stopping.Dispose();
        }
    }
}
