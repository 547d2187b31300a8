using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Text.RegularExpressions;
using Google.Protobuf;
using Granary.Client;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;
using ServerProcess = Granary.TestSupport.Server;

namespace Granary.Server.Tests.Releases;

/// <summary>Every released metric is still exported, with its type and label names.</summary>
[Collection(EmbeddedServerFixture.Collection)]
public sealed partial class ReleasedMetricTests(EmbeddedServerFixture fixture)
{
    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);

    private static readonly ReleasedMetric[] Released =
        [.. ReleasedList.Rows("metrics.txt").Select(static row => new ReleasedMetric(row[0], row[1], row[2], row[3] == "-" ? [] : row[3].Split(',')))];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_embedded_engine_exports_every_metric()
    {
        await RunWorkload(fixture.Server);
        await AssertExported(fixture.Server, Released);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Postgres)]
    public async Task The_PostgreSQL_engine_exports_every_metric()
    {
        await using var database = await PostgresServer.Start(Cancellation);

        // The long election timeout keeps the leader lease valid on a busy machine.
        await using var server = EmbeddedServerFixture.CreateServer("--engine=postgres", $"--postgres={database.ConnectionString()}", "--election-timeout=10000");
        await server.StartAgain(Cancellation);
        await RunWorkload(server);
        await AssertExported(server, Released);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_Raft_leader_with_an_alarm_exports_every_metric()
    {
        string[] flags = ["--metrics=extensive", "--election-timeout=10000"];
        await using var group = new RaftGroup(Product.Granary, flags);
        group.Prepare(3)[2].Flags.Add("--witness");
        await group.StartAll(Cancellation);
        var leader = await group.AwaitLeader(Deadline, Cancellation);
        await RunWorkload(leader);
        var alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace, MemberID = 1 };
        await new Maintenance.MaintenanceClient(leader.Channel).AlarmAsync(alarm, cancellationToken: Cancellation);
        await AssertExported(leader, Released, "raft", "witness", "alarm");
    }

    [Fact]
    public async Task A_member_with_a_named_store_exports_its_metrics()
    {
        await using var group = new RaftGroup(Product.Granary);
        using var stores = new StoreCluster(group);
        await stores.Found(1, Cancellation);
        await stores.Create("team-a", Cancellation);
        await AssertExported(group.Servers[0], Released.Where(static metric => metric.When == "stores"), "stores");
    }

    [Fact]
    public async Task The_client_publishes_every_instrument()
    {
        var published = new ConcurrentBag<string>();
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
            published.Add($"{instrument.Meter.Name} {instrument.Name} {instrument.GetType().Name.Split('`')[0]} {instrument.Unit}");
        listener.Start();

        await using var client = new GranaryClient(new GranaryClientOptions { Endpoints = { fixture.Server.Address } });
        await client.PutAsync("client", "value", cancellationToken: Cancellation);
        Assert.Empty(ReleasedList.Rows("client-metrics.txt").Select(static row => string.Join(' ', row)).Except(published));
    }

    /// <summary>Causes every event that Granary measures in a histogram or labelled series. Those are exported only after the first measurement.</summary>
    private static async Task RunWorkload(ServerProcess server)
    {
        // A connection of its own, because Kestrel records a connection's duration when it closes.
        using var channel = Channels.To(server.Address);
        var options = new CallOptions(deadline: DateTime.UtcNow + Deadline, cancellationToken: Cancellation);
        var (kv, leases, maintenance) = (new KV.KVClient(channel), new Protos.Lease.LeaseClient(channel), new Maintenance.MaintenanceClient(channel));
        var key = ByteString.CopyFromUtf8("metrics");

        using var watch = new Protos.Watch.WatchClient(channel).Watch(options);
        await watch.RequestStream.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = key, Filters = { WatchCreateRequest.Types.FilterType.Noput } },
            },
            Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));

        var lease = await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 }, options);
        await kv.PutAsync(new PutRequest { Key = key, Lease = lease.ID }, options);
        await kv.RangeAsync(new RangeRequest { Key = key }, options);

        using var keepAlive = leases.LeaseKeepAlive(options);
        await keepAlive.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease.ID }, Cancellation);
        Assert.True(await keepAlive.ResponseStream.MoveNext(Cancellation));
        await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease.ID }, options);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));

        var put = await kv.PutAsync(new PutRequest { Key = key }, options);
        await kv.CompactAsync(new CompactionRequest { Revision = put.Header.Revision, Physical = true }, options);
        await maintenance.HashKVAsync(new HashKVRequest(), options);
        await maintenance.DefragmentAsync(new DefragmentRequest(), options);
        await PlainHttp.Get($"{server.Address}/readyz", Cancellation);

        var expiring = await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 1 }, options);
        try
        {
            await kv.PutAsync(new PutRequest { Key = key, Lease = expiring.ID }, options);
            Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        }
        catch (RpcException exception) when (exception.StatusCode == StatusCode.NotFound)
        {
            // On a busy machine the lease can expire before the put.
        }
    }

    private static async Task AssertExported(ServerProcess server, IEnumerable<ReleasedMetric> expected, params string[] conditions)
    {
        // Some measurements are recorded after the response.
        List<ReleasedMetric> missing = [];
        try
        {
            await Eventually.Holds("every released metric is exported", NoneIsMissing, TimeSpan.FromSeconds(30), Cancellation);
        }
        catch (TimeoutException)
        {
            Assert.Fail($"Missing, or exported with another type or without a label:\n{string.Join('\n', missing)}");
        }

        async Task<bool> NoneIsMissing()
        {
            var exported = Parse(await PlainHttp.Get($"{server.Address}/metrics", Cancellation));
            missing = [.. expected.Where(metric => exported.TryGetValue(metric.Name, out var found)
                ? found.Type != metric.Type || !found.Labels.IsSupersetOf(metric.Labels)
                : metric.When == "always" || conditions.Contains(metric.When))];
            return missing.Count == 0;
        }
    }

    /// <summary>Returns the type of each metric in Prometheus' text format, and the label names of all its series.</summary>
    private static Dictionary<string, (string Type, HashSet<string> Labels)> Parse(string page)
    {
        var metrics = new Dictionary<string, (string Type, HashSet<string> Labels)>();
        HashSet<string> labels = [];
        foreach (var line in page.Split('\n'))
        {
            if (!line.StartsWith('#'))
            {
                labels.UnionWith(Label().Matches(line).Select(static match => match.Groups["name"].Value));
            }
            else if (line.Split(' ') is ["#", "TYPE", var name, var type])
            {
                metrics.TryAdd(name, (type, []));
                labels = metrics[name].Labels;
            }
        }

        return metrics;
    }

    [GeneratedRegex("""[{,](?<name>\w+)="(?:[^"\\]|\\.)*["]""")]
    private static partial Regex Label();

    private sealed record ReleasedMetric(string When, string Name, string Type, string[] Labels)
    {
        public override string ToString() => $"{Name} {Type} {string.Join(',', Labels)}";
    }
}
