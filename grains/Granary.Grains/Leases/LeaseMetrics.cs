using System.Diagnostics.Metrics;
using Granary.Grains.KeyRanges;

namespace Granary.Grains.Leases;

/// <summary>The metrics of the lease grains.</summary>
public sealed class LeaseMetrics
{
    public LeaseMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(KeyRangeMetrics.MeterName);
        Live = meter.CreateUpDownCounter<int>("granary.leases", description: "Active leases.");
        Granted = meter.CreateCounter<int>("granary.leases.granted", description: "Leases granted.");
        Ttl = meter.CreateHistogram<long>("granary.leases.ttl.seconds", description: "TTLs of granted leases, in seconds.");
        Renewed = meter.CreateCounter<int>("granary.leases.renewed", description: "Lease renewals.");
        Revoked = meter.CreateCounter<int>("granary.leases.revoked", description: "Leases revoked by clients.");
        Expired = meter.CreateCounter<int>("granary.leases.expired", description: "Leases that expired.");
        Lateness = meter.CreateHistogram<double>(
            "granary.leases.expiry.lateness", "s", "Time from a lease's deadline until its keys were deleted.");
        KeepAliveStreams = meter.CreateUpDownCounter<int>("granary.leases.keepalive.streams", description: "Open lease keep-alive streams.");
    }

    public UpDownCounter<int> KeepAliveStreams { get; }

    internal UpDownCounter<int> Live { get; }

    internal Counter<int> Granted { get; }

    internal Histogram<long> Ttl { get; }

    internal Counter<int> Renewed { get; }

    internal Counter<int> Revoked { get; }

    internal Counter<int> Expired { get; }

    internal Histogram<double> Lateness { get; }
}
