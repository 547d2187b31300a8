using Granary.Api;
using Granary.Settings;

namespace Granary.Hosting.Stores;

/// <summary>Translates a server's settings for the request pipeline and the services.</summary>
internal static class ApiSettings
{
    public static ApiOptions Of(ServerOptions options) => new()
    {
        Name = options.Name,
        AdvertisedPeerUrls = options.AdvertisedPeerUrls,
        AdvertiseClientUrls = options.AdvertiseClientUrls,
        Time = options.Time,
        RequestTimeout = options.Times.ClientRequestTimeout,
        MaxRequestBytes = options.MaxRequestBytes,
        MaxTxnOps = options.MaxTxnOps,
        QuotaBackendBytes = options.QuotaBackendBytes,
        StoreName = options.Named?.Name,
        StoreQuota = options.Named is { } named ? () => named.QuotaBytes : null,

        // A named store without a retention time has asked to keep its history.
        CompactsToFit = options.AutoCompactionMode == AutoCompactionMode.Adaptive
            ? () => options.Named is null or { AutoCompaction.RetentionPeriod.Ticks: > 0 }
            : null,
        MaxLearners = options.MaxLearners,
        IsReadReplica = options.Raft.IsReadReplica,
        HoldsUpgrade = options.HoldsUpgrade && options.HasDataDirectory,
        WatchProgressNotifyInterval = options.WatchProgressNotifyInterval,
        WatchStreamBufferBytes = options.WatchStreamBufferBytes,
        WarningApplyDuration = options.WarningApplyDuration,
        WarningUnaryRequestDuration = options.WarningUnaryRequestDuration,
        ExtensiveMetrics = options.ExtensiveMetrics,
        BcryptCost = options.BcryptCost,
        TracesKeys = options.Tracing?.IncludesKeys is true,
    };
}
