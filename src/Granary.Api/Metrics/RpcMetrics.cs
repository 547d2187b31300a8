using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Diagnostics;
using System.Diagnostics.Metrics;
using Google.Protobuf.Reflection;
using Grpc.Core;

namespace Granary.Api.Metrics;

/// <summary>Counts the API's calls, from all adapters, under the metric names of Go's gRPC servers and of etcd.</summary>
internal sealed class RpcMetrics
{
    public const string MeterName = "Granary.Rpc";
    private const string Unary = "unary";
    private const string OtherVersion = "other";

    // Bounds the label's cardinality: a client can send any text as its version.
    private const int MaxClientVersions = 32;

    // etcd's names for the streams whose failures it counts.
    private static readonly (string Path, string Name)[] StreamApis =
        [("/etcdserverpb.Watch/Watch", "watch"), ("/etcdserverpb.Lease/LeaseKeepAlive", "lease-keepalive")];

    // The same as etcd's. OpenTelemetry's default buckets are meant for milliseconds.
    private static readonly InstrumentAdvice<double> Buckets =
        new() { HistogramBucketBoundaries = [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10] };

    private readonly FrozenDictionary<string, RpcMethodMetrics> _methods;
    private readonly ConcurrentDictionary<(string Version, bool IsStream), StrongBox> _clients = new();
    private readonly Histogram<double>? _handling;

    public RpcMetrics(IEnumerable<Google.Protobuf.Reflection.ServiceDescriptor> services, IMeterFactory meters, bool withDurations)
    {
        _methods = services.SelectMany(service => service.Methods).ToFrozenDictionary(
            method => $"/{method.Service.FullName}/{method.Name}",
            method => new RpcMethodMetrics(method.Service.FullName, method.Name, TypeOf(method), TypeOf(method) != Unary));
        var meter = meters.Create(MeterName);
        meter.CreateObservableCounter("grpc_server_started_total", () => Each(method => method.Started), description: "RPCs started.");
        meter.CreateObservableCounter("grpc_server_msg_received_total", () => Each(method => method.MessagesReceived), description: "Messages received from clients.");
        meter.CreateObservableCounter("grpc_server_msg_sent_total", () => Each(method => method.MessagesSent), description: "Messages sent to clients.");
        meter.CreateObservableCounter("grpc_server_handled_total", Handled, description: "RPCs completed, by status code.");
        meter.CreateObservableCounter("etcd_server_client_requests_total", ClientRequests, description: "Client requests, by the API version that the client reports.");
        meter.CreateObservableCounter("etcd_network_server_stream_failures_total", StreamFailures, description: "Streams that ended with an error that the client did not cause.");
        _handling = withDurations
            ? meter.CreateHistogram<double>("grpc_server_handling_seconds", description: "Duration of RPCs, in seconds.", advice: Buckets)
            : null;
    }

    /// <summary>Whether a call is in progress that does not wait by design.</summary>
    public bool HasShortCallsInProgress => _methods.Values.Any(static method => !method.WaitsByDesign && method.HasCallsInProgress);

    public RpcMethodMetrics? Find(string path) => _methods.GetValueOrDefault(path);

    /// <summary>Counts a call that has started, and returns its method's counters; null if the path is not a gRPC method.</summary>
    public RpcMethodMetrics? CountStart(string path, string? clientVersion)
    {
        if (Find(path) is not { } method)
        {
            return null;
        }

        method.CountStarted();
        var key = (clientVersion ?? "unknown", method.IsStream);
        if (!_clients.TryGetValue(key, out var count))
        {
            count = _clients.GetOrAdd(_clients.Count < MaxClientVersions ? key : (OtherVersion, method.IsStream), static _ => new StrongBox());
        }

        count.Increment();
        return method;
    }

    public void CountEnd(RpcMethodMetrics method, StatusCode code, long start)
    {
        method.CountHandled(code);
        CountDuration(method, start);
    }

    public TimeSpan CountDuration(RpcMethodMetrics method, long start)
    {
        var duration = Stopwatch.GetElapsedTime(start);
        method.CountDuration(duration);
        _handling?.Record(
            duration.TotalSeconds,
            new("grpc_type", method.Type), new("grpc_service", method.Service), new("grpc_method", method.Method));
        return duration;
    }

    private IEnumerable<Measurement<long>> Each(Func<RpcMethodMetrics, long> value) => _methods.Values.Select(method => new Measurement<long>(
        value(method), new("grpc_type", method.Type), new("grpc_service", method.Service), new("grpc_method", method.Method)));

    private IEnumerable<Measurement<long>> Handled() =>
        from method in _methods.Values
        from code in Enum.GetValues<StatusCode>()
        select new Measurement<long>(
            method.Handled(code),
            new("grpc_type", method.Type),
            new("grpc_service", method.Service),
            new("grpc_method", method.Method),
            new("grpc_code", NameOf(code)));

    private IEnumerable<Measurement<long>> ClientRequests() => _clients.Select(client => new Measurement<long>(
        client.Value.Value, new("type", client.Key.IsStream ? "stream" : Unary), new("client_api_version", client.Key.Version)));

    private IEnumerable<Measurement<long>> StreamFailures() => StreamApis
        .Where(api => _methods.ContainsKey(api.Path))
        .Select(api => new Measurement<long>(
            Enum.GetValues<StatusCode>().Where(code => code is not (StatusCode.OK or StatusCode.Cancelled)).Sum(_methods[api.Path].Handled),
            new("API", api.Name),
            new("Type", "receive")));

    // The name as Go spells it.
    private static string NameOf(StatusCode code) => code == StatusCode.Cancelled ? "Canceled" : code.ToString();

    private static string TypeOf(MethodDescriptor method) => (method.IsClientStreaming, method.IsServerStreaming) switch
    {
        (false, false) => Unary,
        (true, false) => "client_stream",
        (false, true) => "server_stream",
        (true, true) => "bidi_stream",
    };

    private sealed class StrongBox
    {
        private long _value;

        public long Value => Interlocked.Read(ref _value);

        public void Increment() => Interlocked.Increment(ref _value);
    }
}
