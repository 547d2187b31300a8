using System.Diagnostics.CodeAnalysis;
using Granary.Api.Traffic;
using Granary.Backup.Format;
using Granary.Backup.Targets;
using Granary.Grains.Maintenance;
using Granary.Hosting.Lifetime;
using Granary.Platform;
using Granary.Protos.Admin;
using Granary.Replication.Raft.Wire;
using Granary.Settings;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>Applies the settings in a store's row to its open replica, and keeps a copy of them in its backup.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and an upload may outlast the stop.")]
internal sealed class LiveSettings(ServerOptions options, IServiceProvider store)
{
    private static readonly Backoff UploadRetries = new(TimeSpan.FromSeconds(1), TimeSpan.FromMinutes(1));

    private readonly NamedStore _named = options.Named!;
    private AutoCompaction? _compaction;
    private StoreSettings? _uploaded;
    private CancellationTokenSource _upload = new();

    public async Task Apply(StoreRow row)
    {
        if (row.IsReady)
        {
            _named.Admitted.TrySetResult();
        }

        _named.QuotaBytes = row.QuotaBytes;
        store.GetRequiredService<StoreTraffic>().Limit(row.MaxRequestsPerSecond, row.MaxBytesPerSecond);
        var retention = NamedStoreOptions.CompactionOf(row);
        if (retention != _named.AutoCompaction)
        {
            await StopCompaction();
            _named.AutoCompaction = retention;
            _compaction = ActivatorUtilities.CreateInstance<AutoCompaction>(store, retention);
            await _compaction.StartAsync(CancellationToken.None);
        }

        // Every replica writes the same object, so that no change of the leader can skip it.
        var settings = StoreRowSettings.Of(row);
        if (options.Backup.Url is { } url && !settings.Equals(_uploaded))
        {
            await _upload.CancelAsync();
            _upload = new CancellationTokenSource();
            _uploaded = settings;

            // Not awaited, because a hung location cannot be interrupted. The backup itself reports that.
            _ = Upload(url, _named.Id, settings, _upload.Token);
        }
    }

    public async Task Stop()
    {
        await _upload.CancelAsync();
        await StopCompaction();
    }

    private static Task<bool> Upload(BackupUrl url, ulong id, StoreSettings settings, CancellationToken cancellationToken)
    {
        return UploadRetries.Retry<bool, Exception>(() => OwnThread.Run(Write), static _ => true, TimeProvider.System, cancellationToken);

        bool Write()
        {
            using var target = url.Open();
            StoreSettingsObject.Write(target, id, settings, cancellationToken);
            return true;
        }
    }

    // A compaction that is waiting for the log ends with its term.
    private Task StopCompaction() => _compaction?.StopAsync(new CancellationToken(canceled: true)) ?? Task.CompletedTask;
}
