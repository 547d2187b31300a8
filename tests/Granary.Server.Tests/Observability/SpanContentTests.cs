using System.Diagnostics;
using Google.Protobuf;
using Granary.Protos;
using Granary.Server.Tests.Otlp;
using Granary.TestSupport;
using Grpc.Core;
using static Granary.Server.Tests.Observability.TraceReceiver;

namespace Granary.Server.Tests.Observability;

/// <summary>The names, attributes and statuses of spans, and the log lines about their export.</summary>
[Collection(AloneInProcess.Name)]
public sealed class SpanContentTests
{
    private const string Put = "etcdserverpb.KV/Put";
    private const int Error = 2;

    private static readonly ByteString Key = ByteString.CopyFromUtf8("private key");
    private static readonly ByteString Value = ByteString.CopyFromUtf8("private value");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Spans_name_their_subject_but_keys_only_on_request_and_never_values(bool includesKeys)
    {
        await using var receiver = await Start();
        await using var server = await receiver.StartServer(includesKeys: includesKeys);
        var (trace, put) = (ActivityTraceId.CreateRandom(), new PutRequest { Key = Key, Value = Value, Lease = 0x1f });
        await new Lease.LeaseClient(server.Channel)
            .LeaseGrantAsync(new LeaseGrantRequest { ID = put.Lease, TTL = 600 }, cancellationToken: Cancellation);
        await server.Kv.PutAsync(put, Sampled(trace), cancellationToken: Cancellation);
        var compare = new Compare { Key = Key, Target = Compare.Types.CompareTarget.Value, Result = Compare.Types.CompareResult.NotEqual, Value = Value };
        await server.Kv.TxnAsync(new TxnRequest { Compare = { compare } }, Sampled(trace), cancellationToken: Cancellation);
        await server.Kv.RangeAsync(new RangeRequest { Key = Key }, Sampled(trace), cancellationToken: Cancellation);

        AssertTags(
            await receiver.Await(trace, Put),
            ("rpc.system", "grpc"),
            ("rpc.service", "etcdserverpb.KV"),
            ("rpc.method", "Put"),
            ("rpc.grpc.status_code", "0"),
            ("client.address", "127.0.0.1"),
            ("granary.request.bytes", $"{put.CalculateSize()}"),
            ("granary.range", "1"),
            ("granary.revision", "2"),
            ("granary.lease", "000000000000001f"),
            ("granary.key", includesKeys ? "private key" : null));
        AssertTags(await receiver.Await(trace, "etcdserverpb.KV/Txn"), ("granary.txn.compares", "1"), ("granary.txn.branch", "failure"));
        AssertTags(await receiver.Await(trace, "etcdserverpb.KV/Range"), ("granary.keys", "1"), ("granary.range", "1"));
        var write = await receiver.Await(trace, "write");
        AssertTags(write, ("granary.write.outcome", "committed"), ("granary.write.canceled", "False"), ("granary.batch.writes", "1"));
        Assert.EndsWith($"/{server.Replica.State.Term}/1", Tag(write, "granary.grain"), StringComparison.Ordinal);
        Assert.NotNull(Tag(write, "granary.queue.wait_ms"));
        Assert.DoesNotContain(includesKeys ? "private value" : "private", string.Join('\n', receiver.Spans), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_span_names_its_user_and_a_denied_request_is_not_an_error_of_the_server()
    {
        await using var receiver = await Start();
        await using var server = await receiver.StartServer(samplesPerMillion: 1_000_000, includesKeys: true);
        var (auth, trace) = (new Auth.AuthClient(server.Channel), ActivityTraceId.CreateRandom());
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "private password" }, cancellationToken: Cancellation);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "guest", Password = "private password" }, cancellationToken: Cancellation);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, cancellationToken: Cancellation);
        await auth.AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Cancellation);
        var token = (await auth.AuthenticateAsync(
            new AuthenticateRequest { Name = "guest", Password = "private password" }, cancellationToken: Cancellation)).Token;
        var headers = Sampled(trace);
        headers.Add("token", token);
        await Assert.ThrowsAsync<RpcException>(
            () => server.Kv.PutAsync(new PutRequest { Key = Key }, headers, cancellationToken: Cancellation).ResponseAsync);

        var rpc = await receiver.Await(trace, Put);
        AssertTags(rpc, ("user.name", "guest"), ("rpc.grpc.status_code", "7"), ("granary.error", "etcdserver: permission denied"));
        Assert.NotEqual(Error, rpc.Status?.Code);
        Assert.All([token, "private password"], secret => Assert.DoesNotContain(secret, string.Join('\n', receiver.Spans), StringComparison.Ordinal));
    }

    [Fact]
    public async Task An_error_that_quotes_the_request_is_not_recorded()
    {
        await using var receiver = await Start();
        await using var server = await receiver.StartServer();
        var trace = ActivityTraceId.CreateRandom();
        using var http = new HttpClient { DefaultRequestHeaders = { { "traceparent", TraceParent(trace) } } };
        using var body = new StringContent("""{"create_request":{"key":"/private:key"}}""");
        using var response = await http.PostAsync($"{server.Address}/v3/watch", body, Cancellation);

        Assert.Contains("private", await response.Content.ReadAsStringAsync(Cancellation), StringComparison.Ordinal);
        Assert.DoesNotContain("private", $"{await receiver.Await(trace, "etcdserverpb.Watch/Watch")}", StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_canceled_call_has_a_marker_and_is_not_an_error()
    {
        await using var receiver = await Start();
        await using var server = await receiver.StartServer();
        using var counters = new Counters(server);
        var trace = ActivityTraceId.CreateRandom();
        var latch = server.Latches.Open(TimeSpan.FromMinutes(5));
        await server.Writer().Latch(latch, Cancellation);
        using (server.Kv.PutAsync(new PutRequest { Key = Key }, Sampled(trace), cancellationToken: Cancellation))
        {
            await Eventually.Holds("it waits", () => Task.FromResult(counters["granary.writes.queued"] == 1), Generous, Cancellation);
        }

        var rpc = await receiver.Await(trace, Put);
        await server.Writer().Release(latch);
        Assert.Equal(rpc.SpanId, Assert.Single(receiver.Of(trace), static span => span.Name == "canceled").ParentSpanId);
        Assert.NotEqual(Error, rpc.Status?.Code);
    }

    // JSON, because a gRPC client cancels its call at the deadline, and the server may see that first.
    [Fact]
    public async Task A_JSON_call_past_its_deadline_is_an_error_with_a_dropped_write_and_health_checks_have_no_spans()
    {
        await using var receiver = await Start();
        await using var server = await receiver.StartServer(samplesPerMillion: 1_000_000);
        var trace = ActivityTraceId.CreateRandom();
        using var http = new HttpClient();
        await http.GetStringAsync($"{server.Address}/health", Cancellation);
        await http.GetStringAsync($"{server.Address}/metrics", Cancellation);
        await new Grpc.Health.V1.Health.HealthClient(server.Channel)
            .CheckAsync(new Grpc.Health.V1.HealthCheckRequest(), cancellationToken: Cancellation);

        var latch = server.Latches.Open(TimeSpan.FromMinutes(5));
        await server.Writer().Latch(latch, Cancellation);
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{server.Address}/v3/kv/put") { Content = new StringContent("""{"key":"aw=="}""") };
        request.Headers.Add("traceparent", TraceParent(trace));
        request.Headers.Add("grpc-timeout", "3S");
        using var response = await http.SendAsync(request, Cancellation);
        await server.Writer().Release(latch);

        var rpc = await receiver.Await(trace, Put);
        Assert.Equal((Error, "context deadline exceeded", "4"), (rpc.Status.Code, rpc.Status.Message, Tag(rpc, "rpc.grpc.status_code")));
        AssertTags(await receiver.Await(trace, "write"), ("granary.write.outcome", "dropped"), ("granary.write.canceled", "True"));
        Assert.Equal([Put, "write"], receiver.Spans.Select(static span => span.Name).Order(StringComparer.Ordinal));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task The_log_says_where_traces_go_and_when_the_receiver_is_unreachable_or_back()
    {
        var port = LoopbackPorts.Take();
        await using var server = await TestSupport.Server.Start(
            Product.Granary, Cancellation, "--enable-distributed-tracing", $"--distributed-tracing-address=127.0.0.1:{port}",
            "--distributed-tracing-sampling-rate=1000000");
        await Logs($"Exporting traces to 127.0.0.1:{port} as service granary: 1000000 per million");
        await Logs($"Cannot export traces to 127.0.0.1:{port}");
        await using var receiver = await Start(port);
        await Logs($"Exporting traces to 127.0.0.1:{port} again");
        Assert.Contains(receiver.Spans, static span => span.Name == "etcdserverpb.KV/Range");

        Task Logs(string words) => Eventually.Holds(
            $"the log has \"{words}\"",
            async () =>
            {
                await new KV.KVClient(server.Channel).RangeAsync(new RangeRequest { Key = Key }, cancellationToken: Cancellation);
                return server.Log.Contains(words, StringComparison.Ordinal);
            },
            TimeSpan.FromSeconds(60),
            Cancellation);
    }

    private static void AssertTags(Span span, params (string Key, string? Value)[] expected) => Assert.Equal(expected, expected.Select(tag => (tag.Key, Tag(span, tag.Key))));
}
