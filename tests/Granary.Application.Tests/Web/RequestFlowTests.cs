using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.RegularExpressions;
using Granary.Client;
using Granary.Orleans;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;
using Orleans.Streams;

namespace Granary.Application.Tests.Web;

/// <summary>The trace and the cancellation of an HTTP request reach the store.</summary>
[Collection(AloneInProcess.Name)]
public sealed class RequestFlowTests : WebTest
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_applications_OpenTelemetry_gets_one_trace_to_the_commit_and_the_stores_metrics(bool hasOwnPropagation)
    {
        using var spans = new Exported<Activity>();
        using var metrics = new Exported<Metric>();
        var app = await Start(silo => (hasOwnPropagation ? silo.UseGranary().AddActivityPropagation() : silo.UseGranary()).Services
            .AddOpenTelemetry()
            .WithTracing(traces => traces.AddSource("Microsoft.AspNetCore").AddProcessor(new SimpleActivityExportProcessor(spans)))
            .WithMetrics(meters => meters.AddReader(new BaseExportingMetricReader(metrics))));
        var trace = ActivityTraceId.CreateRandom();
        using var http = new HttpClient { DefaultRequestHeaders = { { "traceparent", $"00-{trace}-0123456789abcdef-01" } } };

        await http.GetStringAsync($"{app.Urls.Single()}/add", Cancellation);

        await Eventually.Holds("the trace is whole", () => Task.FromResult(PathToCommit().Any(IsRequest)), Generous, Cancellation);
        Assert.Equal(2, PathToCommit().Count(static span => span.DisplayName.EndsWith("ICartGrain/Add", StringComparison.Ordinal)));
        app.Services.GetRequiredService<MeterProvider>().ForceFlush();
        Assert.Contains(metrics.Items, static metric => metric.Name == "etcd_server_has_leader");

        static bool IsRequest(Activity span) => span.Source.Name == "Microsoft.AspNetCore";

        // A commit that the write shares with another one links to it.
        IEnumerable<Activity> PathToCommit()
        {
            var links = spans.Items.Where(static one => one.DisplayName == "commit").SelectMany(static commit => commit.Links);
            var id = links.FirstOrDefault(link => link.Context.TraceId == trace).Context.SpanId;
            for (; spans.Items.FirstOrDefault(one => one.SpanId == id) is { } span; id = span.ParentSpanId)
            {
                yield return span;
            }
        }
    }

    [Fact]
    public async Task A_trace_leads_through_a_queue_to_the_write_of_its_handler()
    {
        using var spans = new Exported<Activity>();
        var app = await Start(silo => silo.UseGranary().Services
            .AddOpenTelemetry().WithTracing(traces => traces.AddProcessor(new SimpleActivityExportProcessor(spans))));
        using var checkout = new Activity("checkout") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
        var streams = app.Services.GetRequiredService<IClusterClient>().GetStreamProvider(GranaryQueueStreams.ProviderName);

        await streams.GetStream<int>("parcels", "traced").OnNextAsync(0);

        await Eventually.Holds("the handler's write is traced", () => Task.FromResult(CallsOfHandler().Any()), Generous, Cancellation);
        Assert.All(CallsOfHandler(), call => Assert.Equal(checkout.TraceId, call.TraceId));

        IEnumerable<Activity> CallsOfHandler() => spans.Items.Where(static span => span.DisplayName == "process parcels")
            .SelectMany(handler => spans.Items.Where(span => span.ParentSpanId == handler.SpanId));
    }

    [Fact]
    public async Task The_applications_Prometheus_exporter_has_the_queue_metrics_of_the_alerts()
    {
        var alerts = await File.ReadAllTextAsync(Path.Combine(Repository.Root, "silo-config", "telemetry", "alerts.yml"), Cancellation);
        var name = Assert.Single(alerts.Split('(', ')'), static word => word.StartsWith("granary_queue_", StringComparison.Ordinal));
        var app = await Start(
            static silo => silo.UseGranary().Services.AddOpenTelemetry().WithMetrics(static meters => meters.AddPrometheusExporter()),
            WithMetrics);
        using var http = new HttpClient();

        await Eventually.Holds("a queue is reported", IsReported, Generous, Cancellation);

        async Task<bool> IsReported() =>
            Regex.IsMatch(await http.GetStringAsync($"{app.Urls.Single()}/metrics", Cancellation), $"\n{name}{{.*provider=.*queue=");
    }

    [Fact]
    public async Task An_aborted_request_cancels_the_call_that_its_grain_makes_to_the_store()
    {
        var app = await Start();
        await using var held = await StoreOf(app).LockAsync("lock", cancellationToken: Cancellation);
        using var http = new HttpClient();
        var request = http.GetAsync($"{app.Urls.Single()}/lock", Cancellation);
        await AwaitContenders(2);

        http.CancelPendingRequests();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => request);
        await AwaitContenders(1);

        Task AwaitContenders(int count) => Eventually.Holds(
            $"{count} contend", async () => (await StoreOf(app).RangeAsync(KeyRange.Prefix("lock/"))).Count == count, Generous, default);
    }

    private sealed class Exported<T> : BaseExporter<T>
        where T : class
    {
        public ConcurrentQueue<T> Items { get; } = new();

        public override ExportResult Export(in Batch<T> batch)
        {
            foreach (var item in batch)
            {
                Items.Enqueue(item);
            }

            return ExportResult.Success;
        }
    }
}
