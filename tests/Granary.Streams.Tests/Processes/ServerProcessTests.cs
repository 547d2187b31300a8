using System.Net;
using Granary.Client;
using Granary.Orleans.Client;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Configuration;
using Orleans.Streams;

namespace Granary.Streams.Tests.Processes;

/// <summary>Streams on real servers, which are killed.</summary>
public sealed class ServerProcessTests
{
    private const string Prefix = "events/implicit/";

    private readonly List<string> _written = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_client_of_a_plain_server_stores_nothing_and_misses_nothing_when_the_server_is_killed()
    {
        var gateway = NewGateway();
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, $"--listen-orleans-url=http://{gateway}");
        await using var store = new GranaryClient(server.Address);
        await using var client = await Connect([gateway], "granary");
        var (live, late) = (new Recorder(), new Recorder());
        await StreamOf(client).SubscribeAsync(live);
        await Write(store, 3);
        await live.Receives(_written);

        await server.Kill(Cancellation);
        await server.StartAgain(Cancellation);
        await Write(store, 3);
        await live.Receives(_written);
        Assert.Equal(1 + _written.Count, (await store.GetStatusAsync(Cancellation)).Revision);

        await store.CompactAsync(7, cancellationToken: Cancellation);
        await StreamOf(client).SubscribeAsync(late, new RevisionToken(2));
        await late.Receives("compacted to 7", _written[^1]);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.GitHistory)]
    public async Task A_client_subscribes_at_a_server_of_the_last_release()
    {
        var gateway = NewGateway();
        await using var server = TestSupport.Server.NotStarted(Product.Granary, $"--listen-orleans-url=http://{gateway}");
        server.Program = await Releases.Program(Releases.Last, Cancellation);
        await server.StartAgain(Cancellation);
        await using var store = new GranaryClient(server.Address);
        await using var client = await Connect([gateway], "granary");
        var recorder = new Recorder();
        await StreamOf(client).SubscribeAsync(recorder);
        await Write(store, 3);
        await recorder.Receives(_written);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Subscribers_get_every_event_in_order_when_the_leader_and_then_all_members_are_killed()
    {
        await using var group = new RaftGroup(Product.Granary) { Program = EntryPoint.Program };
        var options = new GranaryClientOptions();
        List<IPEndPoint> gateways = [];
        foreach (var member in group.Prepare(3))
        {
            gateways.Add(NewGateway());
            member.Flags.Add($"--listen-orleans-url=http://{gateways[^1]}");
            options.Endpoints.Add(member.Address);
        }

        await group.StartAll(Cancellation);
        await using var store = new GranaryClient(options);
        await using var client = await Connect([.. gateways], await ClusterIdOf(group));
        var recorder = new Recorder();
        await StreamOf(client).SubscribeAsync(recorder);
        string[] grains = ["implicit", .. Enumerable.Range(0, 12).Select(static i => $"explicit-{i}")];
        await JournalClient.Subscribe(group.Servers[0].Address, grains[1..], Prefix);

        await Write(store, 20);
        await (await group.AwaitLeader(Generous, Cancellation)).Kill(Cancellation);
        await Write(store, 20);
        await AllAreDelivered();

        // These events are unacknowledged when the members die, and nothing but the provider activates the grains afterwards.
        await Retry(() => store.PutAsync("failing", "", cancellationToken: Cancellation));
        await Write(store, 10);
        await Task.WhenAll(group.Servers.Where(static member => member.IsRunning).Select(static member => member.Kill(Cancellation)));
        await group.StartAll(Cancellation);
        await Retry(() => store.DeleteAsync("failing", cancellationToken: Cancellation));
        await AllAreDelivered();

        async Task AllAreDelivered()
        {
            foreach (var journal in grains.Select(static grain => $"journal/{grain}/"))
            {
                var last = journal + _written[^1];
                await Eventually.Holds(
                    last, async () => await Retry(() => store.GetAsync(last, Cancellation)) is not null, Extended, Cancellation);
                var entries = (await Retry(() => store.RangeAsync(KeyRange.Prefix(journal), cancellationToken: Cancellation))).KeyValues;
                Assert.Equal(_written, entries.OrderBy(static one => one.CreateRevision).Select(one => $"{one.Key}"[journal.Length..]));
            }

            await recorder.Receives(_written);
        }
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Every_member_delivers_a_commit_with_the_trace_context_that_the_leader_gave_it(ClusterEngine engine)
    {
        string[] flags =
        [
            "--enable-distributed-tracing", "--distributed-tracing-sampling-rate=1000000",
            $"--distributed-tracing-address=127.0.0.1:{LoopbackPorts.Take()}",
        ];
        await using MemberGroup group = engine == ClusterEngine.Raft
            ? new RaftGroup(Product.Granary, flags)
            : await PostgresGroup.Start(0, hasWires: false, diskMebibytes: null, Cancellation, flags);
        var members = group is PostgresGroup shared ? [shared.PrepareJoiner(), shared.PrepareJoiner()] : ((RaftGroup)group).Prepare(2);
        IPEndPoint[] gateways = [NewGateway(), NewGateway()];
        await Task.WhenAll(members.Zip(gateways, static (member, gateway) =>
        {
            member.Flags.Add($"--listen-orleans-url=http://{gateway}");
            return member.StartAgain(Cancellation);
        }));
        await using var store = new GranaryClient(members[0].Address);
        await using var first = await Connect(gateways[..1], await ClusterIdOf(group));
        await using var second = await Connect(gateways[1..], await ClusterIdOf(group));
        var (one, other) = (new Recorder(), new Recorder());
        await Task.WhenAll(StreamOf(first).SubscribeAsync(one), StreamOf(second).SubscribeAsync(other));

        // More commits than the leader's list holds. A follower that reads a record from PostgreSQL gets no context for it.
        while (_written.Count < 60)
        {
            await Write(store, 1);
            await Task.WhenAll(one.Receives(_written), other.Receives(_written));
        }

        var traced = one.Commits.Zip(other.Commits, static (left, right) => (Left: left.TraceParent, Right: right.TraceParent))
            .Skip(40).Where(static both => both is (not null, not null)).ToList();
        Assert.NotEmpty(traced);
        Assert.All(traced, static both => Assert.Equal(both.Left, both.Right));
    }

    private async Task Write(GranaryClient store, int count)
    {
        for (var i = 0; i < count; i++)
        {
            var key = Prefix + _written.Count;
            await Retry(() => store.Txn().If(When.IsMissing(key)).Then(Op.Put(key, "")).CommitAsync(Cancellation));
            _written.Add(key);
        }
    }

    private static Task<T> Retry<T>(Func<Task<T>> call)
    {
        var (delay, start) = (TimeSpan.FromMilliseconds(100), TimeProvider.System.GetTimestamp());
        return new Platform.Backoff(delay, delay).Retry<T, GranaryException>(
            call, _ => TimeProvider.System.GetElapsedTime(start) < Extended, TimeProvider.System, Cancellation);
    }

    private static async Task<string> ClusterIdOf(MemberGroup group)
    {
        using var http = new HttpClient();
        return await OrleansClusterId.DiscoverAsync(http, [new Uri(group.Servers[0].Address)], Cancellation);
    }

    private static IPEndPoint NewGateway() => new(IPAddress.Loopback, LoopbackPorts.Take());

    private static Task<OrleansClientHost> Connect(IPEndPoint[] gateways, string clusterId) => OrleansClientHost.Connect(
        gateways,
        clusterId,
        static client => client.AddGranaryStreams().Services.Configure<GatewayOptions>(
            static options => options.GatewayListRefreshPeriod = TimeSpan.FromSeconds(1)));

    private static IAsyncStream<Commit> StreamOf(OrleansClientHost client) =>
        client.Cluster.GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>(CommitStream.OfPrefix(Prefix));
}
