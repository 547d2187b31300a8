namespace Granary.Settings;

/// <summary>
/// All flags of etcd 3.4 to 3.7 that have no effect here. Those that do not affect the guarantees for clients are ignored, so that etcd's unit files and
/// manifests work. Those that request unsupported behavior are rejected, because its absence would go unnoticed until it matters.
/// </summary>
internal static class EtcdFlags
{
    private const string Discovery = "requests member discovery, which Granary does not have: remove it, and list the members in --initial-cluster";

    private const string Version2 = "requests etcd's API version 2, which Granary does not serve: move its clients to version 3, then remove it";

    private static readonly string[] Ignored =
    [
        // Storage layout and maintenance.
        "wal-dir", "snapshot-count", "max-snapshots", "max-wals", "backend-batch-interval", "backend-batch-limit", "backend-bbolt-freelist-type",
        "experimental-backend-bbolt-freelist-type", "bootstrap-defrag-threshold-megabytes", "experimental-bootstrap-defrag-threshold-megabytes",

        // Elections, peer communication and consistency checks.
        "raft-read-timeout", "raft-write-timeout",
        "compact-hash-check-time", "experimental-compact-hash-check-time",
        "downgrade-check-time", "experimental-downgrade-check-time", "snapshot-catchup-entries", "experimental-snapshot-catchup-entries",

        // Connections. etcd's gateway uses the client certificate to call the server; Granary's gateway is in-process.
        "client-cert-file", "client-key-file",
        "grpc-keepalive-min-time",

        // Details of discovery and proxies, which other flags would have to enable.
        "discovery-fallback", "discovery-dial-timeout", "discovery-request-timeout", "discovery-keepalive-time", "discovery-keepalive-timeout",
        "proxy-failure-wait", "proxy-refresh-interval", "proxy-dial-timeout", "proxy-write-timeout", "proxy-read-timeout",
        "v2-deprecation",

        // Logs.
        "logger", "log-output", "log-outputs", "log-package-levels", "log-rotation-config-json",

        // Flags of versions before 3, which etcd itself ignores.
        "cluster-active-size", "cluster-remove-delay", "cluster-sync-interval", "config", "max-result-buffer", "max-retry-attempts",
        "peer-heartbeat-interval", "peer-election-timeout", "retry-interval",
    ];

    private static readonly string[] IgnoredSwitches =
    [
        "initial-election-tick-advance", "pre-vote", "peer-skip-client-san-verification",
        "experimental-peer-skip-client-san-verification", "experimental-compact-hash-check-enabled", "next-cluster-version-compatible",
        "discovery-insecure-transport", "discovery-insecure-skip-tls-verify",
        "socket-reuse-port", "socket-reuse-address", "memory-mlock", "experimental-memory-mlock", "enable-pprof", "debug", "enable-log-rotation",

        // The log is always flushed.
        "unsafe-no-fsync",

        // Reclaiming space blocks nothing, and readers never block writers.
        "experimental-stop-grpc-service-on-defrag", "experimental-txn-mode-write-with-shared-buffer",
        "force", "snapshot", "v", "vv",
    ];

    public static readonly IReadOnlyList<EtcdFlag> All =
    [
        .. Ignored.Select(static name => new EtcdFlag(name)),
        .. IgnoredSwitches.Select(static name => new EtcdFlag(name, IsSwitch: true)),

        .. Named(["discovery", "discovery-srv", "discovery-srv-name", "discovery-proxy", "discovery-token", "discovery-endpoints"], Discovery),
        .. Named(["discovery-cert", "discovery-key", "discovery-cacert", "discovery-user", "discovery-password"], Discovery),
        new("proxy", static value => value == "off" ? null : "asks for a proxy mode, which Granary does not have: remove it"),
        Switch("enable-v2", Version2),
        .. Named(["experimental-enable-v2v3"], Version2),

        Section("discovery-config", Discovery),
        new("socket-options", IsInFilesOnly: true),
        new("grpc-additional-server-options", IsInFilesOnly: true),
        new("experimental-snapshot-catch-up-entries", IsInFilesOnly: true),
    ];

    public static readonly IReadOnlyDictionary<string, EtcdFlag> ByName = All.ToDictionary(static flag => flag.Name);

    private static EtcdFlag Switch(string name, string error) => new(name, value => FlagValues.Bool(value) ? error : null, IsSwitch: true);

    // Any value of these flags requests the feature.
    private static IEnumerable<EtcdFlag> Named(IEnumerable<string> names, string error) =>
        names.Select(name => new EtcdFlag(name, _ => error));

    // A file may explicitly set these to false.
    private static EtcdFlag Section(string name, string error) =>
        new(name, value => FlagValues.IsFalse(value) ? null : error, IsInFilesOnly: true);

    /// <summary>Applies a list of etcd feature gates.</summary>
    /// <exception cref="FormatException">A feature is unknown.</exception>
    public static ServerOptions WithFeatures(ServerOptions options, string value)
    {
        // A named feature overrides AllAlpha, wherever it stands.
        var gates = FlagValues.List(value).Select(static gate => gate.Split('=', 2));
        foreach (var gate in gates.OrderBy(static gate => gate[0].Trim() != "AllAlpha"))
        {
            var isOn = FlagValues.Bool(gate.Length == 2 ? gate[1].Trim() : "");
            switch (gate[0].Trim())
            {
                case "AllAlpha" when isOn:
                    options = options with { InitialCorruptCheck = true, LeaseCheckpoints = true };
                    continue;
                case "LeaseCheckpoint":
                    options = options with { LeaseCheckpoints = isOn };
                    continue;
                case "LeaseCheckpointPersist":
                    options = options with { PersistLeaseCheckpoints = isOn };
                    continue;
                case "InitialCorruptCheck":
                    options = options with { InitialCorruptCheck = isOn };
                    continue;
                case "AllAlpha" or "AllBeta" or "StopGRPCServiceOnDefrag":
                case "CompactHashCheck" or "TxnModeWriteWithSharedBuffer" or "SetMemberLocalAddr" or "FastLeaseKeepAlive" or "PriorityRequest":
                    continue;
                default:
                    throw new FormatException($"there is no feature \"{gate[0].Trim()}\" in etcd 3.6 or 3.7: remove it");
            }
        }

        return options;
    }
}
