using Granary.Backup.Uploading;
using Granary.Mvcc.Policies;
using Granary.Replication.Engines;
using Granary.Storage.Stores.Rocks;

namespace Granary.Settings;

/// <summary>How one Granary server runs. Made by <see cref="Flags"/> from flags, environment or a file; already validated.</summary>
internal sealed record ServerOptions
{
    public const int DefaultBcryptCost = 10;

    public string Name { get; init; } = "default";

    public string? DataDirectory { get; init; }

    public Engine Engine { get; init; } = Engine.Embedded;

    /// <summary>The database settings for <see cref="Engine.Postgres"/>.</summary>
    public PostgresSettings Postgres { get; init; } = new();

    /// <summary>The settings for <see cref="Engine.Raft"/>.</summary>
    public RaftSettings Raft { get; init; } = new();

    public StoreHostingOptions Stores { get; init; } = new();

    /// <summary>The store for which these options were derived; null for the default store.</summary>
    public NamedStore? Named { get; init; }

    /// <summary>Whether the engine replicates the log among several members.</summary>
    public bool IsCluster => Engine is Engine.Postgres or Engine.Raft;

    internal bool HasDataDirectory => Engine != Engine.Memory;

    public ClusterTimes Times { get; init; } = new();

    public IReadOnlyList<ListenUrl> ListenClientUrls { get; init; } = [ListenUrl.Default];

    /// <summary>Separate listen URLs for HTTP; empty to serve HTTP and gRPC on the same port.</summary>
    public IReadOnlyList<ListenUrl> ListenClientHttpUrls { get; init; } = [];

    /// <summary>Additional listen URLs for health and metrics.</summary>
    public IReadOnlyList<ListenUrl> ListenMetricsUrls { get; init; } = [];

    public IEnumerable<ListenUrl> AllListenUrls => [.. ListenClientUrls, .. ListenClientHttpUrls, .. ListenMetricsUrls];

    /// <summary>The ports of named stores use TLS if any client port does.</summary>
    public bool HasSecureStorePorts => ListenClientUrls.Any(static url => url is { IsSecure: true, EndPoint: not null });

    public bool EnableGrpcGateway { get; init; } = true;

    /// <summary>Whether /metrics is served on the client URLs.</summary>
    public bool EnableMetrics { get; init; } = true;

    public bool EnableDebugVars { get; init; } = true;

    /// <summary>Whether browsers get the console.</summary>
    public bool EnableConsole { get; init; } = true;

    /// <summary>Whether the console hides its editing controls. This does not restrict the API.</summary>
    public bool ConsoleReadOnly { get; init; }

    /// <summary>Whether the Orleans dashboard is served with the console.</summary>
    public bool EnableGrainDashboard { get; init; }

    public bool EnableGrpcReflection { get; init; } = true;

    /// <summary>Whether the time of each call is measured by method.</summary>
    public bool ExtensiveMetrics { get; init; }

    /// <summary>The timeout for the first bytes of a connection, and for the headers of a request.</summary>
    public TimeSpan RequestHeadersTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>How long a connection without a call stays open.</summary>
    public TimeSpan IdleConnectionTimeout { get; init; } = TimeSpan.FromMinutes(30);

    /// <summary>The idle time after which the server pings a gRPC client; zero disables pings.</summary>
    public TimeSpan PingInterval { get; init; } = TimeSpan.FromHours(2);

    /// <summary>The timeout for the response to a ping.</summary>
    public TimeSpan PingTimeout { get; init; } = TimeSpan.FromSeconds(20);

    /// <summary>The origins that may call from a browser, or * for all; null for only the server's own.</summary>
    public IReadOnlyList<string>? CorsOrigins { get; init; }

    /// <summary>The host names that are accepted on HTTP without TLS, or * for any; empty for the default rule.</summary>
    public IReadOnlyList<string> HostWhitelist { get; init; } = [];

    /// <summary>The names and addresses under which clients reach this member besides its advertised URLs, as a load balancer's.</summary>
    public IReadOnlyList<string> ExtraHostNames { get; init; } = [];

    /// <summary>Whether the client port is an application's default, which serves no other host names than loopback ones.</summary>
    public bool HasPrivateClientUrl { get; init; }

    public IReadOnlyList<string> AdvertiseClientUrls { get; init; } = ["http://localhost:2379"];

    /// <summary>Where this member listens for the others; unused by a single server.</summary>
    public IReadOnlyList<ListenUrl> ListenPeerUrls { get; init; } = [ListenUrl.Parse("http://localhost:2380")];

    /// <summary>Where the silo's gateway listens for Orleans clients; null for no gateway.</summary>
    public ListenUrl? ListenOrleansUrl { get; init; }

    /// <summary>The explicitly configured URLs at which other members reach this one, or null.</summary>
    public IReadOnlyList<string>? InitialAdvertisePeerUrls { get; init; }

    /// <summary>The URLs at which other members reach this one. The default is the listen URLs that have a specific address.</summary>
    public IReadOnlyList<string> AdvertisedPeerUrls => InitialAdvertisePeerUrls
        ?? [.. ListenPeerUrls.Where(static url => url is { EndPoint: not null, IsWildcard: false }).Select(static url => url.Text)];

    /// <summary>The clock for the timeouts of requests. It has no flag.</summary>
    internal TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>The maximum size of a write request, in bytes.</summary>
    public int MaxRequestBytes { get; init; } = 1536 << 10;

    public int MaxTxnOps { get; init; } = 128;

    /// <summary>
    /// The maximum number of concurrent calls per connection. By default etcd has no limit, and so no defense against a client that starts calls endlessly.
    /// </summary>
    public uint MaxConcurrentStreams { get; init; } = 10_000;

    /// <summary>The maximum number of client connections. The default is the open file limit minus the server's own needs.</summary>
    public int MaxConnections { get; init; } = ProcessLimits.FilesForConnections;

    /// <summary>The maximum size of the data and its history in bytes; negative for no limit.</summary>
    public long QuotaBackendBytes { get; init; } = 2L << 30;

    /// <summary>Whether the quota is a share of the voters' disks, if that exceeds <see cref="QuotaBackendBytes"/>.</summary>
    public bool IsQuotaFromDisk { get; init; }

    /// <summary>Whether the cluster version and the stored formats stay as they are, so that the previous release can return.</summary>
    public bool HoldsUpgrade { get; init; }

    public int CompactionBatchLimit { get; init; } = 1000;

    public TimeSpan CompactionSleepInterval { get; init; } = TimeSpan.FromMilliseconds(10);

    public AutoCompactionMode AutoCompactionMode { get; init; }

    /// <summary>The raw value. Its meaning depends on the mode, which may be set later.</summary>
    public string AutoCompactionRetention
    {
        get => field ?? (AutoCompactionMode == AutoCompactionMode.Adaptive ? "1h" : "0");
        init;
    }

    /// <summary>The automatic compaction settings, derived from the mode and the retention.</summary>
    public AutoCompactionOptions AutoCompaction { get; init; } = new();

    /// <summary>How often a member defragments, if a compaction has left something to erase; zero for never.</summary>
    public TimeSpan AutoDefragInterval { get; init; }

    /// <summary>How often the members' replicas are compared; zero for never.</summary>
    public TimeSpan CorruptCheckTime { get; init; }

    /// <summary>Whether the remaining times of leases are logged, so that a new term continues from them.</summary>
    public bool LeaseCheckpoints { get; init; }

    /// <summary>Whether the settings ask for durable lease checkpoints, which all of them are.</summary>
    public bool PersistLeaseCheckpoints { get; init; }

    /// <summary>Whether the replica is compared with those of the other members before any request is served.</summary>
    public bool InitialCorruptCheck { get; init; }

    /// <summary>The maximum number of learners.</summary>
    public int MaxLearners { get; init; } = 1;

    /// <summary>The interval of progress notifications to idle watchers that request them.</summary>
    public TimeSpan WatchProgressNotifyInterval { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>The size of each watch stream's send buffer. Events that do not fit are read again from history.</summary>
    /// <remarks>By default, 32 full buffers fit into the part of the watch budget that buffers may fill.</remarks>
    public int WatchStreamBufferBytes
    {
        get => field > 0 ? field : (int)Math.Clamp(ResponseMemoryBytes / 128, 1 << 20, 8 << 20);
        init;
    }

    /// <summary>The memory budget for large responses, beyond which further ones wait: 1 GiB, or a quarter of the machine's memory if that is less.</summary>
    public long ResponseMemoryBytes { get; init; } = Math.Min(1L << 30, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4);

    /// <summary>The bytes for the store's caches and write buffers. The limit on the managed heap does not cover them.</summary>
    public long StoreMemoryBytes { get; init; } = Math.Clamp(
        GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4, RocksStoreOptions.MinMemoryBytes, RocksStoreOptions.DefaultMemoryBytes);

    /// <summary>How far the store's caches may grow beyond that. The runtime derives the available memory from the control group.</summary>
    public long CacheGrowthBytes { get; init; } =
        Math.Max(0, (GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 8) - RocksStoreOptions.DefaultMemoryBytes);

    /// <summary>The keys at which the keyspace of a new cluster is split into ranges.</summary>
    public IReadOnlyList<string> InitialRangeSplits { get; init; } = [];

    /// <summary>When ranges are split and merged automatically.</summary>
    public BalancingOptions Balancing { get; init; } = new();

    public BackupOptions Backup { get; init; } = new();

    public RestoreSettings Restore { get; init; } = new();

    /// <summary>The settings for JSON web tokens; null for simple tokens.</summary>
    public JwtOptions? Jwt { get; init; }

    /// <summary>The identity providers whose tokens are accepted.</summary>
    public IReadOnlyList<IssuerOptions> Issuers { get; init; } = [];

    /// <summary>The idle time after which a simple token expires.</summary>
    public TimeSpan AuthTokenTtl { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The bcrypt cost of new password hashes. Each increment doubles the hashing time.</summary>
    public int BcryptCost { get; init; } = DefaultBcryptCost;

    /// <summary>Where writes, logins and denied calls are recorded: a file or stderr; null disables the audit log.</summary>
    public string? AuditLog { get; init; }

    /// <summary>The cluster's secret. <see cref="Tls"/> and <see cref="PeerTls"/> have it too, if it secures their ports.</summary>
    public ClusterSecret? Secret { get; init; }

    public TlsOptions Tls { get; init; } = new();

    public PeerTlsOptions PeerTls { get; init; } = new();

    public LogLevel LogLevel { get; init; } = LogLevel.Information;

    public LogFormat LogFormat { get; init; } = LogFormat.Text;

    /// <summary>A group of writes or a range that takes longer is logged.</summary>
    public TimeSpan WarningApplyDuration { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>A unary call that takes longer is logged.</summary>
    public TimeSpan WarningUnaryRequestDuration { get; init; } = TimeSpan.FromMilliseconds(300);

    /// <summary>Warnings about settings that are valid but probably not what the operator meant; logged at the start.</summary>
    public IReadOnlyList<string> Advisories { get; init; } = [];

    public TracingOptions? Tracing { get; init; }

    public string EffectiveDataDirectory => DataDirectory ?? Name + ".granary";
}
