namespace Granary.Nemesis.Tests.Scenarios;

/// <summary>A property of the cluster, a setting or a kind of load, which a scenario has or lacks.</summary>
internal enum Feature
{
    /// <summary>The last voter is a witness.</summary>
    Witness,

    /// <summary>The first member runs the last release. Only safety and convergence are then checked.</summary>
    LastRelease,

    /// <summary>The members are so far apart that the leader pipelines its writes.</summary>
    Distance,

    /// <summary>The disks can lose power, but cannot be filled.</summary>
    PowerCuts,

    /// <summary>The quota is just above the largest size that the data and its history reach.</summary>
    TightQuota,

    /// <summary>The log is truncated constantly, so a member that lags needs a snapshot.</summary>
    ShortLog,

    /// <summary>The heap is limited to 384 MiB, as in a container of 512 MiB.</summary>
    SmallHeap,

    LeaseCheckpoints,

    LeaseReads,

    AutoCompaction,

    /// <summary>Ranges are split and merged at random.</summary>
    RangeChurn,

    /// <summary>TLS for clients, and with client certificates between members.</summary>
    Tls,

    /// <summary>Authentication is enabled, and a user's permission is granted and revoked repeatedly.</summary>
    Users,

    /// <summary>The users have JSON web tokens instead of simple ones.</summary>
    JsonWebTokens,

    Backup,

    /// <summary>Each optional setting applies to only some members, and one member has a quota that is far too small.</summary>
    UnequalSettings,

    /// <summary>The clients hardly pause between calls.</summary>
    BusyClients,

    /// <summary>A set of large values is written, and then overwritten at a steady rate.</summary>
    SteadyOverwrites,

    RangeDeletions,

    /// <summary>Thousands of keys are written and then deleted at one revision.</summary>
    BulkDeletions,

    Revocations,

    /// <summary>Hundreds of streams at one member watch one key.</summary>
    ManyWatchers,

    /// <summary>Some watchers pause for seconds between responses, and one reads steadily over a slow connection.</summary>
    SlowReaders,

    /// <summary>The watchers and half of the clients send <c>hasleader</c>.</summary>
    RequireLeader,

    /// <summary>Some clients use the JSON gateway.</summary>
    Json,

    /// <summary>Some clients use <c>/kv</c> for the operations that it offers.</summary>
    PlainKeys,
}
