using System.Diagnostics;
using System.Diagnostics.Metrics;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>The client's spans and metrics. Both sources are named <c>Granary.Client</c>.</summary>
internal static class Telemetry
{
    public const string Name = "Granary.Client";

    public static readonly ActivitySource Source = new(Name);

    private static readonly Meter Meter = new(Name);

    private static readonly Histogram<double> Duration = Meter.CreateHistogram<double>(
        "granary.client.call.duration",
        "s",
        "Duration of calls, including retries.",
        tags: null,
        new InstrumentAdvice<double>
        {
            HistogramBucketBoundaries = [0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
        });

    private static readonly Counter<long> Retries = Meter.CreateCounter<long>("granary.client.retries", "{retry}", "Call retries.");

    private static readonly Counter<long> Resumptions = Meter.CreateCounter<long>("granary.client.watch.resumptions", "{resumption}", "Watches resumed after an interruption.");

    public static void Called(string method, TimeSpan elapsed, int attempts, StatusCode status)
    {
        if (Duration.Enabled)
        {
            Duration.Record(elapsed.TotalSeconds, new KeyValuePair<string, object?>("rpc.method", method), new KeyValuePair<string, object?>("rpc.grpc.status_code", (int)status));
        }

        if (attempts > 1)
        {
            Retries.Add(attempts - 1, new KeyValuePair<string, object?>("rpc.method", method));
        }
    }

    public static void Resumed() => Resumptions.Add(1);
}
