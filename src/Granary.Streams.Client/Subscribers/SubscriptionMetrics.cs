using System.Diagnostics.Metrics;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>The metrics of durable subscriptions, by grain type. A server without such subscriptions exports no series.</summary>
internal sealed class SubscriptionMetrics
{
    public const string MeterName = "Granary.Streams";

    private readonly Counter<long> _failures;
    private readonly Counter<long> _skipped;
    private readonly Counter<long> _gaps;

    public SubscriptionMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(MeterName);
        _failures = meter.CreateCounter<long>("granary_subscription_failures", description: "Failed attempts to deliver to a grain.");
        _skipped = meter.CreateCounter<long>("granary_subscription_skipped", description: "Commits that a failing grain has skipped.");
        _gaps = meter.CreateCounter<long>("granary_subscription_gaps", description: "Compactions that have overtaken a subscriber.");
        Gauge("granary_subscription_failing", "Subscriptions whose last attempt has failed.", static type => type.Failing);
        Gauge("granary_subscription_lag_revisions", "Revisions since the oldest undelivered one.", static type => type.LagRevisions);
        Gauge("granary_subscription_lag_seconds", "Age of the oldest undelivered revision.", static type => type.Lag.TotalSeconds);

        void Gauge(string name, string description, Func<GrainTypeLag, double> value) => meter.CreateObservableGauge(
            name, () => Observe().Select(type => new Measurement<double>(value(type), Label(type.Type))), description: description);
    }

    /// <summary>Returns the state of the subscriptions that this silo delivers.</summary>
    public Func<IEnumerable<GrainTypeLag>> Observe { get; set; } = static () => [];

    /// <summary>Exports a type's counters as zeros, so that Prometheus sees their first increase.</summary>
    public void AddType(GrainType type)
    {
        _failures.Add(0, Label(type));
        _skipped.Add(0, Label(type));
        _gaps.Add(0, Label(type));
    }

    public void CountFailure(GrainType type) => _failures.Add(1, Label(type));

    public void CountSkip(GrainType type) => _skipped.Add(1, Label(type));

    public void CountGap(GrainType type) => _gaps.Add(1, Label(type));

    private static KeyValuePair<string, object?> Label(GrainType type) => new("grain_type", type.ToString());
}

/// <summary>The number of a grain type's failing subscriptions, and the largest lag among all of them.</summary>
internal readonly record struct GrainTypeLag(GrainType Type, int Failing, long LagRevisions, TimeSpan Lag);
