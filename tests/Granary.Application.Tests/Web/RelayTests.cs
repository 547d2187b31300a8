using System.Collections.Concurrent;
using System.Security.Cryptography;
using Granary.Client;
using Granary.Orleans.Server.Relay;
using Granary.Orleans.Server.Stores;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Granary.Application.Tests.Web;

/// <summary>An instance serves the calls of the store's other members over its silo's port, and those of no other program.</summary>
public sealed class RelayTests : WebTest
{
    private readonly Exchanges _exchanges = new();

    [Fact]
    public async Task A_watch_and_calls_continue_across_both_changes_of_the_route()
    {
        var (first, second) = await StartTwo();
        var store = StoreOf(first);
        var routes = first.Services.GetRequiredService<ApplicationStore>().Routes;
        var start = (await store.PutAsync("key", "local", cancellationToken: Cancellation)).Revision;
        var values = store.WatchAsync("key", new WatchOptions { StartRevision = start }, Cancellation)
            .SelectMany(static update => update.Events).Select(static change => change.KeyValue.Value.ToString());
        await using var changes = values.GetAsyncEnumerator(Cancellation);
        Assert.Equal("local", await Next());

        // Without reviews, the route stays although the replica serves.
        routes.ReviewWith(null);
        await routes.Replace(new CallRoute(SiloOf(second), Relay(first).Through(SiloOf(second), Generous)));
        await store.PutAsync("key", "relayed", cancellationToken: Cancellation);
        Assert.Equal("relayed", await Next());
        Assert.NotEmpty(_exchanges.Requests);
        Assert.Equal(0, store.Txn().Calls.Local!.TryGet(["key"], start, new KeyValue?[1]));
        var health = await first.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(Cancellation);
        Assert.Contains("replica does not serve", health.Entries["granary"].Description, StringComparison.Ordinal);

        await routes.Replace(new CallRoute());
        await store.PutAsync("key", "back", cancellationToken: Cancellation);
        Assert.Equal("back", await Next());

        async Task<string> Next() => await changes.MoveNextAsync().AsTask().WaitAsync(Generous, Cancellation) ? changes.Current : "";
    }

    [Fact]
    public async Task The_silos_connection_reveals_no_request_and_accepts_no_recorded_or_forged_one()
    {
        var (first, second) = await StartTwo();
        var server = second.Services.GetRequiredService<RelayServer>();
        await using var relayed = new GranaryClient(Relay(first).Through(SiloOf(second), Generous), TimeProvider.System);
        await relayed.PutAsync("key", "confidential", cancellationToken: Cancellation);
        var (member, sequence, request) = _exchanges.Requests.Last();
        Assert.Equal(-1, request.AsSpan().IndexOf("confidential"u8));

        var outsider = new RelayCipher(RandomNumberGenerator.GetBytes(RelayCipher.SecretBytes), SiloOf(second));
        Assert.Null(await server.Exchange(member, sequence, request, Cancellation));
        Assert.Null(await server.Exchange(member, sequence + 100, request, Cancellation));
        Assert.Empty((await server.Exchange(member + 1, sequence + 101, request, Cancellation))!);
        Assert.Null(await server.Exchange(member, sequence + 102, [], Cancellation));
        var forged = outsider.Encrypt(RelayCipher.Direction.Request, sequence + 103, "request"u8);
        Assert.Null(await server.Exchange(member, sequence + 103, forged, Cancellation));
        Assert.Null(await first.Services.GetRequiredService<RelayServer>().Exchange(member, sequence, request, Cancellation));

        Assert.Equal(1, (await relayed.GetAsync("key", Cancellation))!.Version);
    }

    [Fact]
    public void The_window_admits_each_recent_number_once_in_any_order()
    {
        const int Size = 64;
        var random = new Random(Seeds.Next());
        var window = new ReplayWindow(Size);
        HashSet<long> admitted = [];
        var highest = 0L;
        for (var step = 0; step < 20_000; step++)
        {
            var sequence = highest + random.Next(-2 * Size, step % 100 == 0 ? 3 * Size : 4);
            var isExpected = sequence > 0 && sequence > highest - Size && admitted.Add(sequence);
            Assert.Equal(isExpected, window.TryAdmit(sequence));
            highest = Math.Max(highest, sequence);
        }
    }

    private static RelayClient Relay(WebApplication app) => app.Services.GetRequiredService<RelayClient>();

    private static SiloAddress SiloOf(WebApplication app) => app.Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

    private async Task<(WebApplication First, WebApplication Second)> StartTwo()
    {
        string[] peers = [$"http://127.0.0.1:{LoopbackPorts.Take()}", $"http://127.0.0.1:{LoopbackPorts.Take()}"];
        var apps = await Task.WhenAll(peers.Select((peer, index) => Start(
            silo => silo.UseGranary().AddOutgoingGrainCallFilter(_exchanges),
            $"Granary:Name=i{index}",
            $"Granary:DataDir=data{index}",
            $"Granary:ListenClientUrls=http://127.0.0.1:{LoopbackPorts.Take()}",
            $"Granary:ListenPeerUrls={peer}",
            $"Granary:InitialCluster=i0={peers[0]},i1={peers[1]}")));
        await Eventually.Holds("the second relays", IsServed, Generous, Cancellation);
        _exchanges.Requests.Clear();
        return (apps[0], apps[1]);

        Task<bool> IsServed() => Relay(apps[0]).Probe(SiloOf(apps[1]), isStopping: false, Cancellation);
    }

    /// <summary>Records what an observer of the silos' connections sees.</summary>
    private sealed class Exchanges : IOutgoingGrainCallFilter
    {
        public ConcurrentQueue<(ulong Member, long Sequence, byte[] Request)> Requests { get; } = new();

        public Task Invoke(IOutgoingGrainCallContext context)
        {
            if (context.InterfaceMethod.DeclaringType == typeof(IRelayService))
            {
                var call = context.Request;
                Requests.Enqueue(((ulong)call.GetArgument(0)!, (long)call.GetArgument(1)!, (byte[])call.GetArgument(2)!));
            }

            return context.Invoke();
        }
    }
}
