using System.Diagnostics;
using Google.Protobuf;
using Granary.Client;
using Granary.Protos;
using Granary.Protos.Concurrency;
using Granary.Server.Tests.Embedding;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;
using OpenTelemetry.Trace;
using static Granary.Server.Tests.Observability.TraceReceiver;

namespace Granary.Server.Tests.Observability;

/// <summary>Which spans a request has, as an OTLP receiver gets them.</summary>
[Collection(AloneInProcess.Name)]
public sealed class TraceTests
{
    private const string Put = "etcdserverpb.KV/Put";
    private const string Range = "etcdserverpb.KV/Range";

    private static readonly ByteString Key = ByteString.CopyFromUtf8("k");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_request_on_the_leader_shows_only_the_grain_calls_that_it_makes()
    {
        await using var receiver = await Start();
        await using var server = await receiver.StartServer();
        await receiver.AssertTree(
            headers => server.Kv.PutAsync(new PutRequest { Key = Key }, headers, cancellationToken: Cancellation).ResponseAsync,
            [$"{Put} < client", .. Write(Put)]);
        await receiver.AssertTree(
            headers => server.Kv.RangeAsync(new RangeRequest { Key = Key }, headers, cancellationToken: Cancellation).ResponseAsync,
            $"{Range} < client",
            $"evaluate < {Range}");
        await receiver.AssertTree(
            headers =>
                server.Kv.RangeAsync(
                    new RangeRequest { Key = Key, RangeEnd = ByteString.CopyFromUtf8("l") }, headers,
                    cancellationToken: Cancellation).ResponseAsync,
            $"{Range} < client",
            $"IKeyRangeReaderGrain/Range < {Range}",
            "evaluate < IKeyRangeReaderGrain/Range");

        var txn = new TxnRequest { Success = { new RequestOp { RequestPut = new PutRequest { Key = Key } } } };
        await receiver.AssertTree(
            headers => server.Kv.TxnAsync(txn, headers, cancellationToken: Cancellation).ResponseAsync,
            ["etcdserverpb.KV/Txn < client", .. Write("etcdserverpb.KV/Txn")]);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Postgres)]
    public async Task A_request_on_a_follower_is_one_trace_across_two_members()
    {
        await using var receiver = await Start();
        await using var database = await PostgresServer.Start(Cancellation);
        await using var leader = await StartMember("leader", service: "");
        await using var follower = await StartMember("follower", service: "chosen");
        var kv = new KV.KVClient(follower.Channel);
        await kv.PutAsync(new PutRequest { Key = Key }, cancellationToken: Cancellation);

        await receiver.AssertTree(
            headers => kv.PutAsync(new PutRequest { Key = Key }, headers, cancellationToken: Cancellation).ResponseAsync,
            [$"{Put} < client", $"IKeyRangeGrain/Put < {Put}", $"wait for local apply < {Put}", .. Write("IKeyRangeGrain/Put")]);
        string Of(string name) => receiver.Instances[receiver.Spans.Last(span => span.Name == name).SpanId];
        Assert.Equal(("follower", "follower", "leader", "leader", "leader"), (Of(Put), Of("IKeyRangeGrain/Put"), Of("write"), Of("commit"), Of("apply")));

        var read = ActivityTraceId.CreateRandom();
        await kv.RangeAsync(new RangeRequest { Key = Key }, Sampled(read), cancellationToken: Cancellation);
        Assert.Equal((await receiver.Await(read, Range)).SpanId, (await receiver.Await(read, "read barrier")).ParentSpanId);

        await receiver.AssertTree(
            async headers =>
                await new KV.KVClient(leader.Channel).RangeAsync(new RangeRequest { Key = Key }, headers, cancellationToken: Cancellation),
            $"{Range} < client",
            $"read barrier < {Range}",
            $"evaluate < {Range}");
        Assert.Equal(["chosen", $"granary-{leader.MemberName}"], receiver.Services.Values.Distinct().Order(StringComparer.Ordinal));

        Task<TestSupport.Server> StartMember(string instance, string service) => TestSupport.Server.Start(
            Product.Granary,
            Cancellation,
            "--engine=postgres",
            "--election-timeout=20000",
            $"--postgres={database.ConnectionString()}",
            "--enable-distributed-tracing",
            $"--distributed-tracing-address={receiver.Address}",
            $"--distributed-tracing-service-name={service}",
            $"--distributed-tracing-instance-id={instance}");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_Raft_commit_shows_that_it_waits_for_a_follower_and_not_for_the_disk()
    {
        await using var receiver = await Start();
        await using var group = new RaftGroup(
            Product.Granary, "--election-timeout=5000", "--enable-distributed-tracing",
            $"--distributed-tracing-address={receiver.Address}");
        group.Prepare(2)[0].Variables["OTEL_SERVICE_NAME"] = "chosen";
        await group.StartAll(Cancellation);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = group.Servers.Single(server => server != leader);
        var kv = new KV.KVClient(leader.Channel);
        await kv.PutAsync(new PutRequest { Key = Key }, cancellationToken: Cancellation);
        await receiver.AssertTree(
            headers => kv.PutAsync(new PutRequest { Key = Key }, headers, cancellationToken: Cancellation).ResponseAsync,
            [$"{Put} < client", .. Write(Put), "replication < commit"]);

        var trace = ActivityTraceId.CreateRandom();
        Signals.Send(follower.ProcessId, Signals.StandStill);
        using var put = kv.PutAsync(new PutRequest { Key = Key }, Sampled(trace), cancellationToken: Cancellation);
        var flush = await receiver.Await(trace, "flush");
        Assert.DoesNotContain(receiver.Of(trace), static span => span.Name == "replication");
        Signals.Send(follower.ProcessId, Signals.Continue);
        await put;

        var replication = await receiver.Await(trace, "replication");
        Assert.InRange(flush.EndTimeUnixNano, replication.StartTimeUnixNano, replication.EndTimeUnixNano);
        Assert.Contains("as service chosen:", group.Servers[0].Log, StringComparison.Ordinal);
        Assert.Contains($"as service granary-{group.Servers[1].MemberName}:", group.Servers[1].Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_request_to_a_named_store_has_the_same_spans_and_names_its_store()
    {
        await using var receiver = await Start();
        string[] flags = ["--enable-distributed-tracing", $"--distributed-tracing-address={receiver.Address}"];
        await using var group = new RaftGroup(Product.Granary, flags);
        using var stores = new StoreCluster(group);
        await stores.Found(1, Cancellation);
        await stores.Create("a", Cancellation);

        var trace = ActivityTraceId.CreateRandom();
        var kv = new KV.KVClient(stores.Connect("a", group.Servers[0]));
        await kv.PutAsync(new PutRequest { Key = Key }, Sampled(trace), cancellationToken: Cancellation);
        var put = await receiver.Await(trace, Put);
        Assert.Equal("a", Tag(put, "granary.store"));
        Assert.Equal(put.SpanId, (await receiver.Await(trace, "write")).ParentSpanId);
        Assert.Equal((await receiver.Await(trace, "commit")).SpanId, (await receiver.Await(trace, "apply")).ParentSpanId);
    }

    [Fact]
    public async Task A_commit_links_to_the_requests_of_its_batch()
    {
        // On a running clock, a slow first evaluation would close the batch.
        await using var receiver = await Start();
        await using var server = await receiver.StartServer(time: new FakeTimeProvider());
        var latch = server.Latches.Open(TimeSpan.FromMinutes(5));
        using var counters = new Counters(server);
        await server.Writer().Latch(latch, Cancellation);
        ActivityTraceId[] traces = [ActivityTraceId.CreateRandom(), ActivityTraceId.CreateRandom()];
        var calls = traces.Select(
            trace =>
                server.Kv.PutAsync(new PutRequest { Key = Key }, Sampled(trace), cancellationToken: Cancellation).ResponseAsync).ToList();
        await Eventually.Holds(
            "both wait", () => Task.FromResult(counters["granary.writes.queued"] == 2), TimeSpan.FromSeconds(30), Cancellation);
        await server.Writer().Release(latch);
        await Task.WhenAll(calls);

        await Eventually.Holds(
            "the commit arrived",
            () => Task.FromResult(receiver.Spans.Any(span => span.Name == "commit")),
            TimeSpan.FromSeconds(60),
            Cancellation);
        var commit = Assert.Single(receiver.Spans, span => span.Name == "commit");
        Assert.Equal(traces.Select(trace => trace.ToString()).Order(), commit.Links.Select(link => Convert.ToHexStringLower(link.TraceId.Span)).Order());
        Assert.Equal("2", Tag(await receiver.Await(traces[1], "write"), "granary.batch.writes"));
    }

    [Fact]
    public async Task The_delivery_of_an_event_links_to_its_commit()
    {
        await using var receiver = await Start();
        await using var server = await receiver.StartServer();
        using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Key } }, Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation) && watch.ResponseStream.Current.Created);

        await receiver.AssertTree(
            headers => server.Kv.PutAsync(new PutRequest { Key = Key }, headers, cancellationToken: Cancellation).ResponseAsync,
            [$"{Put} < client", .. Write(Put), "watch delivery < commit"]);
        var delivery = Assert.Single(receiver.Spans, span => span.Name == "watch delivery");
        var commit = Assert.Single(receiver.Spans, span => span.Name == "commit");
        Assert.Equal(commit.SpanId, Assert.Single(delivery.Links).SpanId);
    }

    [Fact]
    public async Task Lease_requests_show_their_grain_calls_and_an_expiry_is_a_trace_of_its_own()
    {
        const string Service = "etcdserverpb.Lease";
        await using var receiver = await Start();
        await using var server = await receiver.StartServer(samplesPerMillion: 1_000_000);
        var leases = new Lease.LeaseClient(server.Channel);
        await receiver.AssertTree(
            headers =>
                leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 600 }, headers, cancellationToken: Cancellation).ResponseAsync,
            [$"{Service}/LeaseGrant < client", $"ILeaseGrain/Grant < {Service}/LeaseGrant", .. Write("ILeaseGrain/Grant")]);
        await receiver.AssertTree(
            headers => leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = 1 }, headers, cancellationToken: Cancellation).ResponseAsync,
            [$"{Service}/LeaseRevoke < client", $"ILeaseGrain/Revoke < {Service}/LeaseRevoke", .. Write("ILeaseGrain/Revoke")]);
        await receiver.AssertTree(
            async headers =>
            {
                using var stream = leases.LeaseKeepAlive(headers, cancellationToken: Cancellation);
                await stream.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = 1 }, Cancellation);
                await stream.RequestStream.CompleteAsync();
                Assert.True(await stream.ResponseStream.MoveNext(Cancellation));
                Assert.False(await stream.ResponseStream.MoveNext(Cancellation));
            },
            $"{Service}/LeaseKeepAlive < client",
            $"ILeaseGrain/KeepAlive < {Service}/LeaseKeepAlive");

        await leases.LeaseGrantAsync(new LeaseGrantRequest { ID = 0xab, TTL = 10 }, cancellationToken: Cancellation);
        await server.Kv.PutAsync(new PutRequest { Key = Key, Lease = 0xab }, cancellationToken: Cancellation);
        List<string> OfExpiry() => receiver.Spans.FirstOrDefault(span => span.Name == "lease expiry") is { } expiry
            ? [.. receiver.Spans.Where(span => span.TraceId == expiry.TraceId).Select(span => span.ParentSpanId.IsEmpty ? $"{span.Name}, a root" : span.Name).Order(StringComparer.Ordinal)]
            : [];
        await Eventually.Holds(
            "the expiry's spans arrived", () => Task.FromResult(OfExpiry().Count >= 6), TimeSpan.FromSeconds(60), Cancellation);
        Assert.Equal(["apply", "commit", "evaluate", "flush", "lease expiry, a root", "write"], OfExpiry());
        Assert.Equal("00000000000000ab", Tag(receiver.Spans.Single(span => span.Name == "lease expiry"), "granary.lease"));
    }

    [Fact]
    public async Task A_lock_shows_its_commit_and_its_wait()
    {
        await using var receiver = await Start();
        await using var server = await receiver.StartServer();
        var (locks, trace) = (new Protos.Concurrency.Lock.LockClient(server.Channel), ActivityTraceId.CreateRandom());
        var lease = await new Lease.LeaseClient(server.Channel)
            .LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 }, cancellationToken: Cancellation);
        var held = await locks.LockAsync(new LockRequest { Name = Key }, cancellationToken: Cancellation);
        using var waiting = locks.LockAsync(
            new LockRequest { Name = Key, Lease = lease.ID }, Sampled(trace), cancellationToken: Cancellation);
        var (write, commit) = (await receiver.Await(trace, "write"), await receiver.Await(trace, "commit"));
        await locks.UnlockAsync(new UnlockRequest { Key = held.Key }, cancellationToken: Cancellation);
        await waiting;

        var rpc = await receiver.Await(trace, "v3lockpb.Lock/Lock");
        Assert.Equal([rpc.SpanId, write.SpanId, rpc.SpanId], [write.ParentSpanId, commit.ParentSpanId, (await receiver.Await(trace, "wait for turn")).ParentSpanId]);
    }

    [Fact]
    public async Task A_put_within_the_process_is_traced_and_continues_the_span_of_its_caller()
    {
        await using var receiver = await Start();
        var settings = new Dictionary<string, string>
        {
            ["engine"] = "memory",
            ["listen-client-urls"] = $"http://127.0.0.1:{LoopbackPorts.Take()}",
            ["advertise-client-urls"] = "http://127.0.0.1:1",
            ["log-level"] = "error",
            ["enable-distributed-tracing"] = "true",
            ["distributed-tracing-address"] = receiver.Address,
            ["distributed-tracing-sampling-rate"] = "1000000",
        };
        await using var host = await GranaryHost.StartAsync(settings, Cancellation);
        var client = host.Services.CreateInProcessClient();
        await client.PutAsync("k", "v", cancellationToken: Cancellation);
        await Eventually.Holds(
            "it has a trace of its own",
            () => Task.FromResult(receiver.Spans.Any(static span => span is { Name: Put, ParentSpanId.IsEmpty: true })),
            TimeSpan.FromSeconds(60),
            Cancellation);

        using var caller = new Activity("caller") { ActivityTraceFlags = ActivityTraceFlags.Recorded }.Start();
        await client.PutAsync("k", "v", cancellationToken: Cancellation);
        Assert.Equal(caller.SpanId.ToString(), Convert.ToHexStringLower((await receiver.Await(caller.TraceId, Put)).ParentSpanId.Span));
        await receiver.Await(caller.TraceId, "commit");
    }

    [Fact]
    public async Task A_request_that_is_not_sampled_starts_only_its_RPC_span_and_exports_none()
    {
        await using var receiver = await Start();
        await using var server = await receiver.StartServer();
        var started = 0;
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name.StartsWith("Granary", StringComparison.Ordinal),
            ActivityStarted = span => Interlocked.Add(ref started, span.Kind == ActivityKind.Server ? 0 : 1),
        };
        ActivitySource.AddActivityListener(listener);
        for (var i = 0; i < 100; i++)
        {
            await server.Kv.PutAsync(new PutRequest { Key = Key }, cancellationToken: Cancellation);
            await server.Kv.RangeAsync(new RangeRequest { Key = Key }, cancellationToken: Cancellation);
        }

        Assert.Equal(0, started);

        // The spans of a later sampled call are the first to arrive.
        await receiver.AssertTree(
            headers => server.Kv.PutAsync(new PutRequest { Key = Key }, headers, cancellationToken: Cancellation).ResponseAsync,
            [$"{Put} < client", .. Write(Put)]);
        Assert.Equal(6, receiver.Spans.Count);
    }

    private static string[] Write(string parent) =>
        [$"write < {parent}", "evaluate < write", "commit < write", "flush < commit", "apply < commit"];
}
