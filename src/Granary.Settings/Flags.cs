using System.Net.Security;
using System.Security.Authentication;
using Granary.Backup.Targets;
using Granary.Mvcc.Policies;
using Granary.Replication.Engines;
using Granary.Storage.Stores.Rocks;

namespace Granary.Settings;

/// <summary>The server flags that have an effect. <see cref="EtcdFlags"/> has the flags of etcd that are ignored or refused.</summary>
internal static class Flags
{
    // A JSON request may be twice as large as the message, and must fit into one array.
    private const int LargestRequestBytes = 1023 << 20;

    private static readonly ServerOptions Defaults = new();

    /// <summary>The flags by topic, in the order of the help and the order in which they are applied.</summary>
    public static readonly IReadOnlyList<FlagTopic> Topics =
    [
        new("Member",
        [
            new("name", "NAME", "Name of this member (default: default).",
                (o, v) => o with { Name = v }),
            new("data-dir", "DIR", "Directory for all data of this member (default: NAME.granary).",
                (o, v) => o with { DataDirectory = v }),
            new("engine", "ENGINE", "Where the log is stored: embedded (one server), raft (on each member), postgres (in a shared database) or memory (lost on exit) (default: raft for a cluster, otherwise embedded).",
                (o, v) => o with
                {
                    Engine = v.ToLowerInvariant() switch
                    {
                        "embedded" => Engine.Embedded,
                        "memory" => Engine.Memory,
                        "postgres" => Engine.Postgres,
                        "raft" => Engine.Raft,
                        _ => throw new FormatException($"\"{v}\" is none of embedded, raft, postgres, memory"),
                    },
                },
                IsOwn: true),
        ]),
        new("Client connections",
        [
            new("listen-client-urls", "URL,...", "URLs to listen on for clients: http://ADDRESS:PORT, https://ADDRESS:PORT, unix://PATH or unixs://PATH. Port 0 selects a free port (default: http://localhost:2379).",
                (o, v) => o with { ListenClientUrls = [.. FlagValues.List(v).Select(ListenUrl.Parse)] }),
            new("advertise-client-urls", "URL,...", "URLs at which clients reach this member. Required with --listen-client-urls (default: http://localhost:2379).",
                (o, v) => o with { AdvertiseClientUrls = FlagValues.Urls(v) }),
            new("extra-host-names", "HOST,...",
                "Further names and addresses of this member, such as a load balancer's. Like the advertised ones, they are served " +
                "to /kv and the console, and named in the certificate from the cluster secret (default: none).",
                (o, v) => o with { ExtraHostNames = FlagValues.Hosts(v) }, IsOwn: true),
            new("listen-client-http-urls", "URL,...", "URLs to listen on for HTTP requests. If set, --listen-client-urls serves only gRPC (default: none).",
                (o, v) => o with { ListenClientHttpUrls = [.. FlagValues.List(v).Select(ListenUrl.Parse)] }),
            new("max-connections", "N",
                "Maximum number of client connections. At the limit, connections that have sent no data are closed first " +
                "(default: the open file limit, less a reserve for the store's files; for example, 57056 of 65536).",
                (o, v) => o with { MaxConnections = FlagValues.PositiveInt(v) }, IsOwn: true),
            new("max-concurrent-streams", "N", "Maximum number of concurrent calls on one connection; 0 for no limit (default: 10000).",
                (o, v) => o with { MaxConcurrentStreams = (uint)FlagValues.Limit(v, int.MaxValue) }),
            new("grpc-keepalive-interval", "DURATION", "Idle time after which the server pings a client; 0 disables pings (default: 2h).",
                (o, v) => o with { PingInterval = Interval(v) }),
            new("grpc-keepalive-timeout", "DURATION", "Time to wait for the response to a ping before the connection is closed (default: 20s).",
                (o, v) => o with { PingTimeout = Interval(v) }),
        ]),
        new("Raft engine",
        [
            new("initial-cluster", "NAME=URL,...",
                "All members and their peer URLs: the founders, and later those that may join. " +
                "Several members select the Raft engine (default: only this member).",
                (o, v) => o with { Raft = o.Raft with { InitialCluster = v } }),
            new("initial-cluster-state", "STATE", "new founds a cluster; existing joins one after `etcdctl member add` (default: new).",
                (o, v) => o with { Raft = o.Raft with { IsJoining = v is "new" or "existing" ? v == "existing" : throw new FormatException($"\"{v}\" is neither new nor existing") } }),
            new("initial-cluster-token", "TOKEN", "Distinguishes a new cluster from others with the same members (default: etcd-cluster).",
                (o, v) => o with { Raft = o.Raft with { Token = v } }),
            new("initial-cluster-wait", "DURATION",
                "How long a founder without data waits for listed members that do not respond, because they may have a store; " +
                "or forever (default: 0, and forever with UseGranary or --restore-to).",
                (o, v) => o with { Raft = o.Raft with { InitialClusterWait = ClusterWait(v) } }, IsOwn: true),
            new("strict-reconfig-check", "", "Reject adding or removing a member if that endangers the quorum (default: true).",
                (o, v) => o with { Raft = o.Raft with { ChecksReconfiguration = FlagValues.Bool(v) } }),
            new("force-new-cluster", "", "Remove all other members once, to recover from the loss of the quorum (default: false).",
                (o, v) => o with { Raft = o.Raft with { ForcesNewCluster = FlagValues.Bool(v) } }),
            new("read-replica", "", "Join a Raft cluster as a member that serves all requests but does not vote (default: false).",
                (o, v) => o with { Raft = o.Raft with { IsReadReplica = FlagValues.Bool(v) } }, IsOwn: true),
            new("witness", "", "Vote and keep the log, but keep no replica and serve no clients (default: false).",
                (o, v) => o with { Raft = o.Raft with { IsWitness = FlagValues.Bool(v) } }, IsOwn: true),
            new("witness-log-bytes", "SIZE",
                "Log that a witness keeps for a member that is down. At this size, the cluster rejects writes " +
                "(default: four times --raft-log-bytes, and at least 256MiB).",
                (o, v) => o with { Raft = o.Raft with { WitnessLogBytes = FlagValues.Bytes(v, 64 << 20, 1L << 40) } }, IsOwn: true),
            new("raft-log-bytes", "SIZE", "Log kept in memory for a lagging member. A large store keeps more on disk (default: 64MiB).",
                (o, v) => o with { Raft = o.Raft with { LogBytes = FlagValues.Bytes(v) } }, IsOwn: true),
        ]),
        new("Named stores",
        [
            new("advertise-store-urls", "URL,...",
                "URLs whose TLS server name selects a store on the client port, such as https://{store}.m1.example:2379 (default: none).",
                (o, v) => o with { Stores = o.Stores with { UrlPatterns = StorePatterns(v) } }, IsOwn: true),
            new("store-ports", "FIRST-LAST", "Ports that stores may have (default: any, and a new store gets the next from 12379 on).",
                (o, v) => o with { Stores = o.Stores with { Ports = StoreHostingOptions.ParsePorts(v) } }, IsOwn: true),
            new("store-port-offset", "N", "Added to each store's port at this member, for members that share an address (default: 0).",
                (o, v) => o with { Stores = o.Stores with { PortOffset = (int)FlagValues.Count(v, 0, ushort.MaxValue) } }, IsOwn: true),
            new("max-stores", "N", "Maximum number of named stores with a replica on this member (default: 100).",
                (o, v) => o with { Stores = o.Stores with { MaxStores = (int)FlagValues.Count(v, 0, 1024) } }, IsOwn: true),
            new("deleted-store-retention", "DURATION", "How long the data of a store that this member deletes is kept (default: 24h).",
                (o, v) => o with { Stores = o.Stores with { DeletedRetention = FlagValues.Duration(v) } }, IsOwn: true),
            new("zone", "NAME", "This member's failure domain. A store's replicas are put into different zones (default: none).",
                (o, v) => o with { Stores = o.Stores with { Zone = StoreHostingOptions.ParseZone(v) } }, IsOwn: true),
            new("store-repair-delay", "DURATION",
                "Downtime after which a member's replicas are replaced; 0 or off for no repair. " +
                "The longest among the members applies (default: 10m).",
                (o, v) => o with { Stores = o.Stores with { RepairDelay = StoreHostingOptions.ParseRepairDelay(v) } }, IsOwn: true),
            new("reuse-store-ports", "",
                "When no unused port is left, give a new store a released one, which old clients may still use (default: false).",
                (o, v) => o with { Stores = o.Stores with { ReusesPorts = FlagValues.Bool(v) } }, IsOwn: true),
            new("store-raft-log-bytes", "SIZE", "Like --raft-log-bytes, for each named store (default: 4MiB, or that flag if it is less).",
                (o, v) => o with { Stores = o.Stores with { LogBytes = FlagValues.Bytes(v) } }, IsOwn: true),
            new("store-backup-buffer-bytes", "SIZE",
                "Like --backup-buffer-bytes, for each named store (default: 8MiB, or that flag if it is less).",
                (o, v) => o with { Stores = o.Stores with { BackupBufferBytes = FlagValues.Bytes(v, minimum: 1 << 20) } }, IsOwn: true),
        ]),
        new("PostgreSQL engine",
        [
            new("postgres", "CONNECTION", "Database to use: a postgresql:// URI, a libpq string or an Npgsql string. Pass a password in the environment (default: the PG* variables).",
                (o, v) => o with { Postgres = o.Postgres with { ConnectionString = v } }, IsOwn: true),
            new("postgres-schema", "NAME", "Schema for the tables. Each cluster needs its own (default: granary).",
                (o, v) => o with { Postgres = o.Postgres with { Schema = v } }, IsOwn: true),
            new("postgres-snapshot-bytes", "SIZE", "Log growth that triggers a new base snapshot, or half the size of the store if that is more (default: 64MiB).",
                (o, v) => o with { Postgres = o.Postgres with { SnapshotBytes = FlagValues.Bytes(v) } }, IsOwn: true),
            new("postgres-allow-loss", "SETTING,...", "Durability settings that the database may have off: fsync, full_page_writes, synchronous_commit, or true for all (default: false).",
                (o, v) => o with { Postgres = o.Postgres with { WaivedChecks = WaivedChecks(v) } }, IsOwn: true, IsValueOptional: true),
        ]),
        new("Cluster",
        [
            new("listen-peer-urls", "URL", "URL to listen on for the other members (default: http://localhost:2380).",
                (o, v) => o with { ListenPeerUrls = [.. FlagValues.List(v).Select(ListenUrl.Parse)] }),
            new("initial-advertise-peer-urls", "URL,...", "URLs at which the other members reach this one (default: --listen-peer-urls).",
                (o, v) => o with { InitialAdvertisePeerUrls = FlagValues.Urls(v) }),
            new("listen-orleans-url", "URL", "URL to listen on for Orleans clients, which have full access. With https://, the peer TLS settings apply (default: none).",
                (o, v) => o with { ListenOrleansUrl = v.Length == 0 ? null : ListenUrl.Parse(v) }, IsOwn: true),
            new("heartbeat-interval", "MILLISECONDS",
                "Time between the leader's heartbeats (default: 100, and in a named store a fifth of the election timeout).",
                (o, v) => WithHeartbeats(o, TimeSpan.FromMilliseconds(FlagValues.PositiveInt(v)))),
            new("election-timeout", "MILLISECONDS", "Time without a heartbeat after which another member becomes the leader (default: 1000).",
                (o, v) => o with { Times = o.Times with { ElectionTimeout = TimeSpan.FromMilliseconds(FlagValues.PositiveInt(v)) } }),
            new("leader-lease-reads", "", "Serve linearizable reads from the leader's lease, which trusts its clock (default: false).",
                (o, v) => o with { Times = o.Times with { ReadsByLease = FlagValues.Bool(v) } }),
            new("hold-upgrade", "",
                "Keep the cluster version and the stored formats as they are, so that you can return to the previous release " +
                "(default: false).",
                (o, v) => o with { HoldsUpgrade = FlagValues.Bool(v) }, IsOwn: true),
            .. Renamed("max-learners", "N", "Maximum number of learners in the cluster (default: 1).",
                (o, v) => o with { MaxLearners = FlagValues.Limit(v, whenZero: 0) }),
            .. Renamed("corrupt-check-time", "DURATION", "How often the leader compares the replicas of all members; 0 disables the check (default: 0).",
                (o, v) => o with { CorruptCheckTime = Interval(v) }),
            new("experimental-initial-corrupt-check", "", "Compare this member's replica with the others before serving clients (default: false).",
                (o, v) => o with { InitialCorruptCheck = FlagValues.Bool(v) }),
            new("experimental-enable-lease-checkpoint", "", "Older name of the feature gate LeaseCheckpoint.",
                (o, v) => o with { LeaseCheckpoints = FlagValues.Bool(v) }),
            new("experimental-enable-lease-checkpoint-persist", "", "Older name of the feature gate LeaseCheckpointPersist.",
                (o, v) => o with { PersistLeaseCheckpoints = FlagValues.Bool(v) }),
            new("feature-gates", "NAME=BOOL,...",
                "etcd's feature gates. InitialCorruptCheck compares this member's replica with the others before serving clients. " +
                "LeaseCheckpoint keeps the remaining times of leases across restarts and leader changes.",
                EtcdFlags.WithFeatures),
        ]),
        new("Limits and memory",
        [
            new("max-request-bytes", "SIZE", "Maximum size of a write request, capped at 1023 MiB (default: 1572864).",
                (o, v) => o with { MaxRequestBytes = FlagValues.Bytes(v, minimum: 0) is > 0 and var bytes ? (int)Math.Min(bytes, LargestRequestBytes) : Defaults.MaxRequestBytes }),
            new("max-txn-ops", "N", "Maximum number of operations in a transaction (default: 128).",
                (o, v) => o with { MaxTxnOps = FlagValues.Limit(v, Defaults.MaxTxnOps) }),
            new("quota-backend-bytes", "SIZE",
                "Size of the data and its history at which the NOSPACE alarm is raised; 0 for 2 GiB, negative for no quota. " +
                "In a cluster, the largest quota of the voters applies (default: 0).",
                (o, v) => o with { QuotaBackendBytes = FlagValues.Bytes(v, minimum: long.MinValue) is not 0 and var bytes ? bytes : Defaults.QuotaBackendBytes }),
            new("store-memory-bytes", "SIZE",
                "Memory for the store's write buffers and caches (default: 192MiB, growing with the data to an eighth of the memory).",
                (o, v) => o with { StoreMemoryBytes = StoreMemoryBytes(v), CacheGrowthBytes = 0 }, IsOwn: true),
            new("answer-memory-bytes", "SIZE", "Total memory for large responses. Further large responses wait (default: 1GiB, or a quarter of the available memory if that is less).",
                (o, v) => o with { ResponseMemoryBytes = FlagValues.Bytes(v) }, IsOwn: true),
        ]),
        new("Keyspace, history and watches",
        [
            new("auto-compaction-mode", "MODE",
                "How history is compacted: periodic (by time), revision, or adaptive, which is by time, keeps less as the quota fills, " +
                "and needs no alarm to be disarmed (default: periodic).",
                (o, v) => o with
                {
                    AutoCompactionMode = v.ToLowerInvariant() switch
                    {
                        "periodic" => AutoCompactionMode.Periodic,
                        "revision" => AutoCompactionMode.Revision,
                        "adaptive" => AutoCompactionMode.Adaptive,
                        _ => throw new FormatException($"\"{v}\" is not periodic, revision or adaptive"),
                    },
                }),
            new("auto-compaction-retention", "AMOUNT",
                "History that automatic compaction keeps: hours, a duration such as 30m, or a number of revisions; 0 disables it " +
                "(default: 0, or 1h in the adaptive mode).",
                (o, v) => o with { AutoCompactionRetention = v }),
            new("auto-defrag-interval", "DURATION",
                "How often each member defragments, which erases compacted data from its files; 0 disables it, and otherwise at least 1s " +
                "(default: 0).",
                (o, v) => o with { AutoDefragInterval = DefragInterval(v) }, IsOwn: true),
            .. Renamed("compaction-batch-limit", "N", "Maximum number of changes that one compaction batch processes (default: 1000).",
                (o, v) => o with { CompactionBatchLimit = FlagValues.Limit(v, Defaults.CompactionBatchLimit) }),
            .. Renamed("compaction-sleep-interval", "DURATION", "Pause between compaction batches (default: 10ms).",
                (o, v) => o with { CompactionSleepInterval = Interval(v) }),
            .. Renamed("watch-progress-notify-interval", "DURATION", "Time between progress notifications to idle watchers that request them; at least 100ms (default: 10m).",
                (o, v) => o with { WatchProgressNotifyInterval = ProgressInterval(v) }),
            new("watch-stream-buffer-bytes", "SIZE",
                "Send buffer of one watch stream. A slower stream catches up from history (default: 1MiB to 8MiB, by memory).",
                (o, v) => o with { WatchStreamBufferBytes = (int)FlagValues.Bytes(v, maximum: int.MaxValue) }, IsOwn: true),
        ]),
        new("Key ranges",
        [
            new("initial-range-splits", "KEY,...", "Keys at which a new keyspace is split into ranges that are never merged automatically (default: none).",
                (o, v) => o with { InitialRangeSplits = FlagValues.List(v) }, IsOwn: true),
            new("auto-range-splits", "", "Split ranges by load and by size, and merge them again when they are cold (default: true).",
                (o, v) => o with { Balancing = o.Balancing with { IsEnabled = FlagValues.Bool(v) } }, IsOwn: true),
            new("range-split-bytes", "SIZE", "Size of a range's current keys and values above which it is split; at least 64KiB (default: 512MiB).",
                (o, v) => o with { Balancing = o.Balancing with { SplitBytes = FlagValues.Bytes(v, minimum: 64 << 10) } }, IsOwn: true),
            new("range-merge-delay", "DURATION", "How long two ranges must be cold before they are merged (default: 5m).",
                (o, v) => o with { Balancing = o.Balancing with { MergeDelay = Interval(v) } }, IsOwn: true),
            new("range-churn-interval", "DURATION", "For testing only: split or merge ranges at random, at this interval (default: 0, never).",
                (o, v) => o with { Balancing = o.Balancing with { ChurnInterval = Interval(v) } }, IsOwn: true),
        ]),
        new("Backup",
        [
            new("backup-url", "URL",
                "Back up continuously to DIR, file:///DIR or s3://BUCKET/PREFIX. Give every member the same location (default: off).",
                (o, v) => o with { Backup = o.Backup with { Url = BackupUrl.Parse(v) } }, IsOwn: true),
            new("backup-interval", "DURATION", "Maximum age of a write that is not in the backup yet; at least 100ms (default: 10s).",
                (o, v) => o with { Backup = o.Backup with { Interval = BackupSettings.Period(v, Interval) } }, IsOwn: true),
            new("backup-base-interval", "DURATION", "Time between base snapshots. A large volume of changes triggers one earlier (default: 24h).",
                (o, v) => o with { Backup = o.Backup with { BaseInterval = BackupSettings.Period(v, FlagValues.Duration) } },
                IsOwn: true),
            new("backup-retention", "DURATION", "How far into the past every point stays restorable (default: 7d).",
                (o, v) => o with { Backup = o.Backup with { Retention = BackupSettings.Period(v, FlagValues.Duration) } }, IsOwn: true),
            new("backup-key-file", "FILE", "Encrypt the backup with this key, such as the output of `openssl rand -hex 32` (default: no encryption).",
                (o, v) => o with { Backup = o.Backup with { Key = BackupSettings.ReadKey(v) } }, IsOwn: true),
            new("backup-buffer-bytes", "SIZE", "Memory for changes that are not uploaded yet; at least 1MiB. If it overflows, the backup has a gap (default: 32MiB).",
                (o, v) => o with { Backup = o.Backup with { BufferBytes = FlagValues.Bytes(v, minimum: 1 << 20) } }, IsOwn: true),
            new("restore-to", "POINT",
                "If no member has data, restore the backup first: latest, a revision, or a time with a zone (default: start empty).",
                (o, v) => o with { Restore = o.Restore with { Target = RestoreSettings.ParseTarget(v) } }, IsOwn: true),
            new("restore-url", "URL", "The backup that --restore-to reads (default: --backup-url).",
                (o, v) => o with { Restore = o.Restore with { Url = BackupUrl.Parse(v) } }, IsOwn: true),
            new("restore-history", "ID", "The backup history that --restore-to reads (default: the only one).",
                (o, v) => o with { Restore = o.Restore with { History = v } }, IsOwn: true),
        ]),
        new("Cluster secret",
        [
            new("secret-file", "FILE",
                "A file with the secret that members and clients share. It gives mutual TLS to the peer URLs, and to the client URLs "
                + "unless --cert-file is set. Further lines are accepted too, while it is being replaced (default: none).",
                (o, v) => o with { Secret = ClusterSecret.Read(v) }, IsOwn: true),
            new("secret", "SECRET", "The secret itself, instead of --secret-file. Pass it in the environment, not on the command line.",
                (o, v) => o.Secret is null
                    ? o with { Secret = ClusterSecret.Parse(v) }
                    : throw new FormatException("--secret-file is set too: remove one of the two"),
                IsOwn: true),
        ]),
        new("Client TLS",
        [
            new("cert-file", "FILE", "Server certificate in PEM, followed by its intermediate CAs. Reloaded when it changes.",
                (o, v) => Secured(o, tls => tls with { CertificateFile = v })),
            new("key-file", "FILE", "Private key of --cert-file, in PEM.",
                (o, v) => Secured(o, tls => tls with { KeyFile = v })),
            new("trusted-ca-file", "FILE", "CA certificates in PEM. Every client must present a certificate that one of them issued.",
                (o, v) => Secured(o, tls => tls with { TrustedCaFile = v })),
            new("client-cert-auth", "", "Require a client certificate from --trusted-ca-file, and use its common name as the user (default: false).",
                (o, v) => Secured(o, tls => tls with { ClientCertAuth = FlagValues.Bool(v) })),
            new("client-crl-file", "FILE", "Revocation list for client certificates, in PEM or DER. Reloaded when it changes.",
                (o, v) => Secured(o, tls => tls with { ClientCrlFile = v })),
            new("client-cert-allowed-hostname", "HOST,...", "Host names of which a client certificate must match one (default: any).",
                (o, v) => Secured(o, tls => tls with { ClientCertAllowedHostnames = FlagValues.List(v) })),
            new("auto-tls", "", "Generate a self-signed certificate if --cert-file is not set (default: false).",
                (o, v) => Secured(o, tls => tls with { AutoTls = FlagValues.Bool(v) })),
            new("self-signed-cert-validity", "YEARS", "Validity of a generated certificate (default: 1).",
                (o, v) => Secured(o, tls => tls with { SelfSignedCertValidityYears = Math.Min(FlagValues.Limit(v, Defaults.Tls.SelfSignedCertValidityYears), 1000) })),
            new("cipher-suites", "SUITE,...", "Cipher suites for TLS 1.2, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256 (default: the system's).",
                (o, v) => Secured(o, tls => tls with { CipherSuites = [.. FlagValues.List(v).Select(CipherSuite)] })),
            new("tls-min-version", "VERSION", "Minimum TLS version: TLS1.2 or TLS1.3 (default: TLS1.2).",
                (o, v) => Secured(o, tls => tls with { MinVersion = TlsVersion(v) })),
            new("tls-max-version", "VERSION", "Maximum TLS version: TLS1.2 or TLS1.3 (default: the newest).",
                (o, v) => Secured(o, tls => tls with { MaxVersion = TlsVersion(v) })),
        ]),
        new("Peer TLS",
        [
            new("peer-cert-file", "FILE", "Certificate that this member presents to the others, in PEM. Reloaded when it changes.",
                (o, v) => PeersSecured(o, tls => tls with { CertificateFile = v })),
            new("peer-key-file", "FILE", "Private key of --peer-cert-file, in PEM.",
                (o, v) => PeersSecured(o, tls => tls with { KeyFile = v })),
            new("peer-client-cert-file", "FILE", "Certificate for outgoing connections to members, in PEM (default: --peer-cert-file).",
                (o, v) => PeersSecured(o, tls => tls with { ClientCertificateFile = v })),
            new("peer-client-key-file", "FILE", "Private key of --peer-client-cert-file, in PEM.",
                (o, v) => PeersSecured(o, tls => tls with { ClientKeyFile = v })),
            new("peer-trusted-ca-file", "FILE", "CA certificates in PEM. Every member must present a certificate that one of them issued.",
                (o, v) => PeersSecured(o, tls => tls with { TrustedCaFile = v })),
            new("peer-client-cert-auth", "", "Require a certificate from --peer-trusted-ca-file on incoming connections (default: false).",
                (o, v) => PeersSecured(o, tls => tls with { ClientCertAuth = FlagValues.Bool(v) })),
            new("peer-crl-file", "FILE", "Revocation list for members' certificates, in PEM or DER. Reloaded when it changes.",
                (o, v) => PeersSecured(o, tls => tls with { CrlFile = v })),
            new("peer-cert-allowed-cn", "NAME,...", "Common names that members' certificates may have (default: any).",
                (o, v) => PeersSecured(o, tls => tls with { AllowedCommonNames = FlagValues.List(v) })),
            new("peer-cert-allowed-hostname", "HOST,...", "Host names of which a member's certificate must match one (default: the member's address).",
                (o, v) => PeersSecured(o, tls => tls with { AllowedHostnames = FlagValues.List(v) })),
            new("peer-auto-tls", "", "Generate a certificate for this member. With Raft it encrypts but does not authenticate, as in etcd (default: false).",
                (o, v) => PeersSecured(o, tls => tls with { AutoTls = FlagValues.Bool(v) })),
        ]),
        new("Authentication and audit",
        [
            new("auth-token", "SPEC", "Token type: simple, or jwt,sign-method=METHOD,pub-key=FILE[,priv-key=FILE][,ttl=DURATION] (default: simple).",
                (o, v) => o with { Jwt = JwtOptions.Parse(v) }),
            new("auth-token-ttl", "SECONDS", "Idle time after which a simple token expires (default: 300).",
                (o, v) => o with { AuthTokenTtl = TimeSpan.FromSeconds(FlagValues.Limit(v, (int)Defaults.AuthTokenTtl.TotalSeconds)) }),
            new("oidc-issuer", "SPEC",
                "Accept the tokens of an OpenID Connect issuer or a Kubernetes cluster: name=NAME,url=URL,audience=AUDIENCE, and "
                + "optionally username-claim, groups-claim, ca-file, jwks-url, jwks-file, bearer-token-file, refresh-interval, "
                + "console-client-id and console-scopes. For several, repeat the flag or use semicolons (default: none).",
                (o, v) => o with { Issuers = IssuerOptions.ParseAll(v) }, IsOwn: true, IsRepeatable: true),
            new("bcrypt-cost", "N", "Cost of password hashing, from 4 to 31. Each step doubles the time (default: 10).",
                (o, v) => o with { BcryptCost = BcryptCost(v) }),
            new("audit-log", "FILE", "Append a JSON line for each write, login and denied request to this file, or to stderr (default: off).",
                (o, v) => o with { AuditLog = v }, IsOwn: true),
        ]),
        new("HTTP and console",
        [
            new("enable-grpc-gateway", "", "Serve the JSON API under /v3, and plain keys under /kv/ (default: true).",
                (o, v) => o with { EnableGrpcGateway = FlagValues.Bool(v) }),
            new("enable-console", "", "Serve the web console at /console. It needs --enable-grpc-gateway (default: true).",
                (o, v) => o with { EnableConsole = FlagValues.Bool(v) }, IsOwn: true),
            new("console-read-only", "", "Hide the console's editing controls. The API still accepts writes: restrict them with roles (default: false).",
                (o, v) => o with { ConsoleReadOnly = FlagValues.Bool(v) }, IsOwn: true),
            new("enable-grain-dashboard", "", "Serve the Orleans dashboard at /console/grains. With authentication enabled, it requires the root role (default: false).",
                (o, v) => o with { EnableGrainDashboard = FlagValues.Bool(v) }, IsOwn: true),
            new("enable-grpc-reflection", "", "Serve gRPC server reflection (default: true).",
                (o, v) => o with { EnableGrpcReflection = FlagValues.Bool(v) }, IsOwn: true),
            new("cors", "ORIGIN,...", "Origins that may call the API from a browser, or * for all, which is etcd's default (default: only the server's own origin).",
                (o, v) => o with { CorsOrigins = FlagValues.List(v) }),
            new("host-whitelist", "HOST,...",
                "Host headers that are accepted on HTTP without TLS, or * for all " +
                "(default: all, but /kv, the console and browsers get only IP addresses, localhost and the advertised names).",
                (o, v) => o with { HostWhitelist = FlagValues.List(v) }),
        ]),
        new("Logging and metrics",
        [
            new("log-level", "LEVEL", "Minimum level: debug, info, warn, error, panic or fatal (default: info).",
                (o, v) => o with { LogLevel = Level(v) }),
            new("log-format", "FORMAT", "text or json (default: text).",
                (o, v) => o with { LogFormat = v.ToLowerInvariant() switch { "text" or "console" => LogFormat.Text, "json" => LogFormat.Json, _ => throw new FormatException($"\"{v}\" is neither text nor json") } }),
            .. Renamed("warning-apply-duration", "DURATION", "Log a batch of writes or a range request that takes longer than this (default: 100ms).",
                (o, v) => o with { WarningApplyDuration = Threshold(v, Defaults.WarningApplyDuration) }),
            .. Renamed("warning-unary-request-duration", "DURATION", "Log a unary call that takes longer than this (default: 300ms).",
                (o, v) => o with { WarningUnaryRequestDuration = Threshold(v, Defaults.WarningUnaryRequestDuration) }),
            new("listen-metrics-urls", "URL,...", "Additional URLs that serve only health checks and metrics (default: none).",
                (o, v) => o with { ListenMetricsUrls = [.. FlagValues.List(v).Select(ListenUrl.Parse)] }),
            new("metrics", "DETAIL", "basic, or extensive to add latency histograms for each gRPC method (default: basic).",
                (o, v) => o with { ExtensiveMetrics = v.ToLowerInvariant() switch { "basic" => false, "extensive" => true, _ => throw new FormatException($"\"{v}\" is neither basic nor extensive") } }),
            new("enable-metrics", "", "Serve /metrics on the client URLs. --listen-metrics-urls always serves it (default: true).",
                (o, v) => o with { EnableMetrics = FlagValues.Bool(v) }, IsOwn: true),
            new("enable-debug-vars", "", "Serve /debug/vars, with the command line, memory statistics and state of the process (default: true).",
                (o, v) => o with { EnableDebugVars = FlagValues.Bool(v) }, IsOwn: true),
        ]),
        new("Tracing",
        [
            .. Renamed("enable-distributed-tracing", "", "Export traces over OTLP (default: false).",
                (o, v) => o with { Tracing = FlagValues.Bool(v) ? o.Tracing ?? DefaultTracing : null }),
            .. Renamed("distributed-tracing-address", "HOST:PORT", "Address of the OTLP gRPC receiver, such as Jaeger (default: localhost:4317).",
                (o, v) => Traced(o, tracing => tracing with { Address = v })),
            .. Renamed("distributed-tracing-service-name", "NAME",
                "Service name in traces (default: OTEL_SERVICE_NAME, or granary; in a cluster, granary- and the member's name).",
                (o, v) => Traced(o, tracing => tracing with { ServiceName = v })),
            .. Renamed("distributed-tracing-instance-id", "ID", "Instance ID in traces, to distinguish the members (default: none).",
                (o, v) => Traced(o, tracing => tracing with { ServiceInstanceId = v })),
            .. Renamed("distributed-tracing-sampling-rate", "N", "Samples per million requests, for requests without a trace context (default: 0).",
                (o, v) => Traced(o, tracing => tracing with { SamplesPerMillion = (int)Math.Min(FlagValues.UnsignedInt(v), 1_000_000) })),
            new("distributed-tracing-keys", "", "Include the keys of requests in spans; values are never included (default: false).",
                (o, v) => Traced(o, tracing => tracing with { IncludesKeys = FlagValues.Bool(v) }), IsOwn: true),
        ]),
    ];

    public static readonly IReadOnlyList<Flag> Effective = [.. Topics.SelectMany(static topic => topic.Flags)];

    private static readonly TimeSpan ShortestProgressInterval = TimeSpan.FromMilliseconds(100);

    // .NET's timers reject longer waits.
    private static readonly TimeSpan LongestInterval = TimeSpan.FromDays(24);

    private static TracingOptions DefaultTracing => new("localhost:4317", "", "", 0);

    // Accepts the tracing settings in any order. Only the switch enables tracing; see Settings.
    private static ServerOptions Traced(ServerOptions options, Func<TracingOptions, TracingOptions> change) =>
        options with { Tracing = change(options.Tracing ?? DefaultTracing) };

    // etcd 3.5 calls it experimental-NAME, 3.6 takes both.
    private static Flag[] Renamed(string name, string valueName, string help, Func<ServerOptions, string, ServerOptions> apply) =>
        [new(name, valueName, help, apply), new("experimental-" + name, valueName, $"Older name of --{name}.", apply)];

    // As in etcd, 0 or less selects the default, and a value below the minimum is raised to it.
    private static TimeSpan ProgressInterval(string text)
    {
        var interval = Interval(text);
        return interval <= TimeSpan.Zero ? TimeSpan.FromMinutes(10)
            : interval < ShortestProgressInterval ? ShortestProgressInterval
            : interval;
    }

    private static TimeSpan Interval(string text) => FlagValues.Duration(text) is var interval && interval < LongestInterval ? interval : LongestInterval;

    private static TimeSpan DefragInterval(string text) =>
        Interval(text) is var interval && (interval == TimeSpan.Zero || interval >= TimeSpan.FromSeconds(1))
            ? interval
            : throw new FormatException($"\"{text}\" is neither 0 nor at least 1s");

    private static TimeSpan ClusterWait(string text) =>
        text.Equals("forever", StringComparison.OrdinalIgnoreCase) ? TimeSpan.MaxValue : Interval(text);

    private static TimeSpan Threshold(string text, TimeSpan whenZero) => FlagValues.Duration(text) is var threshold && threshold > TimeSpan.Zero ? threshold : whenZero;

    private static DurabilityChecks WaivedChecks(string text) => FlagValues.List(text).Aggregate(DurabilityChecks.None, static (all, name) => all | name.Replace('-', '_') switch
    {
        "fsync" => DurabilityChecks.Fsync,
        "full_page_writes" => DurabilityChecks.FullPageWrites,
        "synchronous_commit" => DurabilityChecks.SynchronousCommit,
        _ => (FlagValues.AsBool(name) ?? throw new FormatException($"\"{name}\" is none of fsync, full_page_writes, synchronous_commit, true, false"))
            ? DurabilityChecks.All
            : DurabilityChecks.None,
    });

    private static ServerOptions Secured(ServerOptions options, Func<TlsOptions, TlsOptions> change) => options with { Tls = change(options.Tls) };

    private static ServerOptions PeersSecured(ServerOptions options, Func<PeerTlsOptions, PeerTlsOptions> change) =>
        options with { PeerTls = change(options.PeerTls) };

    private static SslProtocols TlsVersion(string text) => text switch
    {
        "TLS1.2" => SslProtocols.Tls12,
        "TLS1.3" => SslProtocols.Tls13,
        _ => throw new FormatException($"\"{text}\" is neither TLS1.2 nor TLS1.3"),
    };

    // For some years Go named two suites without their hash, and etcd still accepts those names.
    private static TlsCipherSuite CipherSuite(string text) =>
        Enum.TryParse<TlsCipherSuite>(text.EndsWith("_CHACHA20_POLY1305", StringComparison.Ordinal) ? $"{text}_SHA256" : text, out var suite) && !char.IsAsciiDigit(text[0])
            ? suite
            : throw new FormatException($"unexpected TLS cipher suite \"{text}\"");

    private static long StoreMemoryBytes(string text) => FlagValues.Bytes(text) is >= RocksStoreOptions.MinMemoryBytes and var bytes
        ? bytes
        : throw new FormatException($"{text} is too little: the store needs {RocksStoreOptions.MinMemoryBytes} bytes");

    // As in etcd, a cost outside bcrypt's range selects the default.
    private static int BcryptCost(string text) =>
        FlagValues.Long(text) is >= 4 and <= 31 and var cost ? (int)cost : ServerOptions.DefaultBcryptCost;

    /// <summary>Interprets the retention according to the mode.</summary>
    /// <exception cref="FormatException">The retention is invalid.</exception>
    public static AutoCompactionOptions AutoCompaction(AutoCompactionMode mode, string retention) => mode == AutoCompactionMode.Revision
        ? new AutoCompactionOptions { RetentionRevisions = FlagValues.UnsignedLong(retention) }
        : new AutoCompactionOptions
        {
            RetentionPeriod = FlagValues.Duration(FlagValues.Number(retention) is >= 0 and var hours ? FormattableString.Invariant($"{hours}h") : retention),
        };

    private static ServerOptions WithHeartbeats(ServerOptions options, TimeSpan interval) => options with
    {
        Times = options.Times with { HeartbeatInterval = interval },
        Stores = options.Stores with { HeartbeatInterval = interval },
    };

    private static string[] StorePatterns(string text) => [.. FlagValues.List(text).Select(StoreHostingOptions.ParsePattern)];

    private static LogLevel Level(string text) => text.ToLowerInvariant() switch
    {
        "debug" => LogLevel.Debug,
        "info" => LogLevel.Information,
        "warn" or "warning" => LogLevel.Warning,
        "error" => LogLevel.Error,
        "dpanic" or "panic" or "fatal" => LogLevel.Critical,
        _ => throw new FormatException($"\"{text}\" is none of debug, info, warn, error, panic, fatal"),
    };
}
