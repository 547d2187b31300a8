namespace Granary.Api;

/// <summary>The settings that the pipeline and the services need. The host derives them from its flags.</summary>
internal sealed record ApiOptions
{
    /// <summary>This member's name.</summary>
    public required string Name { get; init; }

    public required IReadOnlyList<string> AdvertisedPeerUrls { get; init; }

    public required IReadOnlyList<string> AdvertiseClientUrls { get; init; }

    /// <summary>The time within which a call ends. Only <see cref="Calls.RequestDeadlines"/> reads it.</summary>
    public required TimeSpan RequestTimeout { get; init; }

    /// <summary>The maximum size of a write request.</summary>
    public required int MaxRequestBytes { get; init; }

    /// <summary>The transports' message limit. It has headroom, so that an oversized request can be received and rejected with the proper error.</summary>
    public int MaxMessageBytes => MaxRequestBytes + (512 << 10);

    public required int MaxTxnOps { get; init; }

    /// <summary>The storage quota; negative for none.</summary>
    public required long QuotaBackendBytes { get; init; }

    /// <summary>The name of the store; null for the default store.</summary>
    public string? StoreName { get; init; }

    /// <summary>Returns whether history is compacted as the quota requires. Null if that never applies.</summary>
    public Func<bool>? CompactsToFit { get; init; }

    /// <summary>Returns a named store's current quota, which is the same at all members.</summary>
    public Func<long>? StoreQuota { get; init; }

    /// <summary>Measures the member's disk. Null without one, and for a named store, whose users must not learn of the others.</summary>
    public Func<DiskUsage?>? MeasureDisk { get; init; }

    public required int MaxLearners { get; init; }

    /// <summary>Whether this member serves all requests even as a learner.</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>Whether this member keeps the cluster version from rising.</summary>
    public bool HoldsUpgrade { get; init; }

    public required TimeSpan WatchProgressNotifyInterval { get; init; }

    public required int WatchStreamBufferBytes { get; init; }

    /// <summary>A range that takes longer is logged.</summary>
    public required TimeSpan WarningApplyDuration { get; init; }

    /// <summary>A unary call that takes longer is logged.</summary>
    public required TimeSpan WarningUnaryRequestDuration { get; init; }

    /// <summary>Whether call durations are exported as a histogram by method.</summary>
    public required bool ExtensiveMetrics { get; init; }

    public required int BcryptCost { get; init; }

    /// <summary>Whether spans include the keys of their requests.</summary>
    public bool TracesKeys { get; init; }

    /// <summary>The clock of the timeouts. It is not the one in the service container, which an application's tests may freeze.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;
}
