using System.Collections.Concurrent;
using System.Diagnostics;
using Google.Protobuf;
using Granary.Server.Tests.Otlp;
using Granary.Settings;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Granary.Server.Tests.Observability;

/// <summary>An OTLP receiver on loopback that keeps every span.</summary>
internal sealed class TraceReceiver : TraceService.TraceServiceBase, IAsyncDisposable
{
    private WebApplication? _app;

    // By default the exporter sends a batch every five seconds. Servers in this process and in child processes read the variable.
    static TraceReceiver() => Environment.SetEnvironmentVariable("OTEL_BSP_SCHEDULE_DELAY", "100");

    public ConcurrentQueue<Span> Spans { get; } = new();

    /// <summary>The process that each span came from, by span ID.</summary>
    public ConcurrentDictionary<ByteString, string> Instances { get; } = new();

    /// <summary>The service name of each span, by span ID.</summary>
    public ConcurrentDictionary<ByteString, string> Services { get; } = new();

    public string Address { get; private set; } = "";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public static string TraceParent(ActivityTraceId trace) => $"00-{trace}-{ActivitySpanId.CreateRandom()}-01";

    public static Metadata Sampled(ActivityTraceId trace) => new() { { "traceparent", TraceParent(trace) } };

    /// <summary>Returns an attribute as text, or null.</summary>
    public static string? Tag(Span span, string key) => span.Attributes.SingleOrDefault(attribute => attribute.Key == key)?.Value is not { } value ? null
        : value.HasStringValue ? value.StringValue
        : value.HasBoolValue ? $"{value.BoolValue}"
        : value.HasIntValue ? $"{value.IntValue}"
        : $"{value.DoubleValue}";

    public static async Task<TraceReceiver> Start(int port = 0)
    {
        var receiver = new TraceReceiver();
        port = port == 0 ? LoopbackPorts.Take() : port;
        receiver.Address = $"127.0.0.1:{port}";
        var builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.ListenLocalhost(port, listen => listen.Protocols = HttpProtocols.Http2));
        builder.Logging.ClearProviders();
        builder.Services.AddGrpc();
        builder.Services.AddSingleton(receiver);
        receiver._app = builder.Build();
        receiver._app.MapGrpcService<TraceReceiver>();
        await receiver._app.StartAsync(Cancellation);
        return receiver;
    }

    /// <summary>Starts a server that exports to this receiver, and activates its range's grain, so that no later trace has that call.</summary>
    public async Task<InProcessServer> StartServer(int samplesPerMillion = 0, bool includesKeys = false, TimeProvider? time = null)
    {
        var tracing = new TracingOptions(Address, "granary", "", samplesPerMillion) { IncludesKeys = includesKeys };
        var server = await InProcessServer.Start(
            Cancellation, options => options with { Tracing = tracing, BcryptCost = 4, Time = time ?? options.Time });
        await server.Writer().Wake();
        return server;
    }

    public List<Span> Of(ActivityTraceId trace) => [.. Spans.Where(span => Convert.ToHexStringLower(span.TraceId.Span) == trace.ToString())];

    /// <summary>Waits for the span of a trace that has a name.</summary>
    public async Task<Span> Await(ActivityTraceId trace, string name)
    {
        await Eventually.Holds(
            $"the span {name} has arrived",
            () => Task.FromResult(Of(trace).Exists(span => span.Name == name)),
            TimeSpan.FromSeconds(60),
            Cancellation);
        return Of(trace).First(span => span.Name == name);
    }

    /// <summary>Makes one sampled call, and checks that its trace consists of the given spans, each as "name &lt; name of its parent".</summary>
    public async Task AssertTree(Func<Metadata, Task> call, params string[] expected)
    {
        var trace = ActivityTraceId.CreateRandom();
        await call(Sampled(trace));
        List<string> Tree()
        {
            var spans = Of(trace);
            return [.. spans.Select(span => $"{span.Name} < {spans.Find(parent => parent.SpanId == span.ParentSpanId)?.Name ?? "client"}").Order(StringComparer.Ordinal)];
        }

        await Record.ExceptionAsync(
            () => Eventually.Holds(
                "the spans have arrived", () => Task.FromResult(!expected.Except(Tree()).Any()), TimeSpan.FromSeconds(60), Cancellation));
        Assert.Equal(string.Join('\n', expected.Order(StringComparer.Ordinal)), string.Join('\n', Tree()));
    }

    public override Task<ExportTraceServiceResponse> Export(ExportTraceServiceRequest request, ServerCallContext context)
    {
        foreach (var from in request.ResourceSpans)
        {
            var instance = from.Resource.Attributes.FirstOrDefault(static attribute => attribute.Key == "service.instance.id")?.Value.StringValue ?? "";
            var service = from.Resource.Attributes.Single(static attribute => attribute.Key == "service.name").Value.StringValue;
            foreach (var span in from.ScopeSpans.SelectMany(static scope => scope.Spans))
            {
                Instances[span.SpanId] = instance;
                Services[span.SpanId] = service;
                Spans.Enqueue(span);
            }
        }

        return Task.FromResult(new ExportTraceServiceResponse());
    }

    public async ValueTask DisposeAsync() => await _app!.DisposeAsync();
}
