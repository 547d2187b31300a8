using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Client;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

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
