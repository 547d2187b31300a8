using System.Diagnostics.Metrics;
using Granary.Api.Metrics;
using Granary.Replication.Raft;
using Granary.Streams.Subscribers;

namespace Granary.Hosting.Metrics;

/// <summary>
/// The number of series that each metric can have. OpenTelemetry allocates about 100 bytes for each up front, and most of the nearly 300
/// metrics have one series. Measurements beyond a limit are added to a series with the label <c>otel_metric_overflow</c>.
/// </summary>
internal static class SeriesLimits
{
    /// <summary>The start of the names of the metrics that have a series for each named store.</summary>
    public const string NamedStorePrefix = "granary_named_store_";

    private const int Few = 32;
    private const int Many = 500;
    private const int OfRpcs = 128;
    private const int OfRpcStatuses = 2000;
    private const int OfNamedStores = 2048;

    // These have labels for members, silos, listeners, exception types or grain types.
    private static readonly string[] MetersWithMany = [PeerMetrics.MeterName, RaftMetrics.MeterName, SubscriptionMetrics.MeterName];
    private static readonly string[] NamesWithMany =
    [
        "dotnet.exceptions", "kestrel.connection", "kestrel.tls_handshake", "etcd_debugging_server_alarms", "orleans-messaging-pings",
        "orleans-messaging-received-messages", "orleans-messaging-sent-messages", "orleans-catalog-activation-latency",
        "orleans-catalog-activation-shutdown", "orleans-catalog-deactivation", "orleans-app-requests",
    ];

    /// <summary>Returns the limit for an instrument of one of the server's meters.</summary>
    public static int Of(Instrument instrument)
    {
        var meter = StoreMeters.PlainNameOf(instrument);
        if (meter == RpcMetrics.MeterName)
        {
            return instrument.Name == "grpc_server_handled_total" ? OfRpcStatuses : OfRpcs;
        }

        if (instrument.Name.StartsWith(NamedStorePrefix, StringComparison.Ordinal))
        {
            return OfNamedStores;
        }

        // A named store has few members, and no metrics of the process.
        if (instrument.Meter.Scope is StoreMeters)
        {
            return Few;
        }

        var hasMany = MetersWithMany.Contains(meter)
            || Array.Exists(NamesWithMany, name => instrument.Name.StartsWith(name, StringComparison.Ordinal));
        return hasMany ? Many : Few;
    }
}
