using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Globalization;
using System.Net;
using Granary.Grains.Replication;
using Granary.Hosting.Listening;
using Granary.Replication.Engines;

namespace Granary.Hosting.Metrics;

/// <summary>etcd's metrics of the network between members, labeled with the other member's ID.</summary>
internal sealed class PeerMetrics
{
    public const string MeterName = "Granary.Peers";

    private readonly MemberDirectory _members;
    private readonly Counter<long> _failures;
    private readonly Histogram<double> _roundTrips;

    // A connection exists before its member has joined, so traffic is counted by endpoint and attributed when it is read.
    private readonly ConcurrentDictionary<EndPoint, TrafficCounter> _traffic = new();

    public PeerMetrics(MemberDirectory members, IMemberRegistry registry, IMeterFactory meters)
    {
        _members = members;
        var meter = meters.Create(MeterName);
        meter.CreateObservableCounter("etcd_network_peer_sent_bytes_total", () => Each("To", static traffic => traffic.SentBytes), description: "Bytes sent to another member.");
        meter.CreateObservableCounter(
            "etcd_network_peer_received_bytes_total", () => Each("From", static traffic => traffic.ReceivedBytes), description: "Bytes received from another member.");
        meter.CreateObservableGauge("granary.cluster.version", () => registry.Version, description: "The cluster version, which all members support.");
        meter.CreateObservableGauge(
            "granary.member.max_version",
            () => members.LastKnown.Select(static member => new Measurement<long>(member.MaxVersion, Label("member", member), new("release", member.Release))),
            description: "The highest cluster version that a member supports and does not hold back; 0 until it has started.");
        _failures = meter.CreateCounter<long>("etcd_network_peer_sent_failures_total", description: "Probes to which another member did not respond.");
        _roundTrips = meter.CreateHistogram(
            "etcd_network_peer_round_trip_time_seconds",
            description: "Round-trip time of probes to another member.",
            advice: new InstrumentAdvice<double> { HistogramBucketBoundaries = [.. EtcdNames.Doubling(0.0001, 16)] });
    }

    /// <summary>Returns the counter for connections with the silo at an advertised endpoint.</summary>
    public TrafficCounter TrafficOf(EndPoint silo) => _traffic.GetOrAdd(silo, static _ => new TrafficCounter());

    /// <summary>Records a probe; the time is null if it failed.</summary>
    public void RecordProbe(RegisteredMember member, TimeSpan? roundTrip)
    {
        _failures.Add(roundTrip is null ? 1 : 0, Label("To", member));
        if (roundTrip is { } time)
        {
            _roundTrips.Record(time.TotalSeconds, Label("To", member));
        }
    }

    private IEnumerable<Measurement<long>> Each(string label, Func<TrafficCounter, long> value) =>
        from traffic in _traffic
        let member = _members.At(traffic.Key)
        where member is not null
        select new Measurement<long>(value(traffic.Value), Label(label, member));

    private static KeyValuePair<string, object?> Label(string name, RegisteredMember member) => new(name, member.Id.ToString("x", CultureInfo.InvariantCulture));
}
