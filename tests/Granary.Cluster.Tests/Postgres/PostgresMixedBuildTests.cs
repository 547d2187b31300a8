using System.Net;
using System.Text.Json;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>A native server and a server on the .NET runtime, such as an embedded one, interoperate in one cluster.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Postgres)]
public sealed class PostgresMixedBuildTests : PostgresTest
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("a");

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Writes_leases_and_errors_pass_between_them(bool leaderIsOnRuntime)
    {
        await Start(leaderIsOnRuntime);
        var follower = await Start(!leaderIsOnRuntime);
        var (kv, leases) = (new KV.KVClient(follower.Channel), new Lease.LeaseClient(follower.Channel));

        var lease = (await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 600 }, cancellationToken: Cancellation)).ID;
        var txn = await kv.TxnAsync(
            new TxnRequest { Success = { new RequestOp { RequestPut = new PutRequest { Key = Key, Lease = lease } } } },
            cancellationToken: Cancellation);
        Assert.Equal(txn.Header.Revision, (await Get(follower, "a"))!.ModRevision);
        Assert.Equal(
            [Key],
            (await leases.LeaseTimeToLiveAsync(
                new LeaseTimeToLiveRequest { ID = lease, Keys = true }, cancellationToken: Cancellation)).Keys);

        await leases.LeaseRevokeAsync(new LeaseRevokeRequest { ID = lease }, cancellationToken: Cancellation);
        Assert.Null(await Get(follower, "a"));
        var refusal = await Assert.ThrowsAsync<RpcException>(
            async () => await kv.PutAsync(new PutRequest { Key = Key, Lease = lease }, cancellationToken: Cancellation));
        Assert.Equal((StatusCode.NotFound, "etcdserver: requested lease not found"), (refusal.StatusCode, refusal.Status.Detail));
    }

    // The dashboard's routes and JSON rely on reflection, so code that the native server lacks shows as a different response.
    [Fact]
    public async Task Their_dashboards_respond_alike_on_every_route()
    {
        Server[] servers = [await Start(isOnRuntime: false, "--enable-grain-dashboard"), await Start(isOnRuntime: true, "--enable-grain-dashboard")];
        using var http = new HttpClient { DefaultRequestHeaders = { { "Sec-Fetch-Site", "same-origin" } } };
        var silos = new List<string>();
        await Eventually.Holds(
            "the dashboard knows both silos",
            async () =>
            {
                using var counters = JsonDocument.Parse((await Invoke(servers[0], "DashboardCounters")).Text);
                silos = [.. counters.RootElement.GetProperty("hosts").EnumerateArray().Select(static host => host.GetProperty("siloAddress").GetString()!)];
                return silos.Count == 2;
            },
            Generous,
            Cancellation);

        const string Grain = "Granary.Grains.KeyRanges.KeyRangeReaderGrain";
        string[] ofSilos = ["HistoricalStats", "SiloProperties", "SiloMetadata", "SiloStats", "SiloCounters"];
        string[] routes =
        [
            "version", "DashboardCounters?exclude=Orleans", "ClusterStats", "Reminders", "Reminders/2", "TopGrainMethods", "LifecycleStages", "GrainTypes",
            $"GrainStats/{Grain}", $"GrainState?grainId=1&grainType={Grain}", .. from route in ofSilos from silo in silos select $"{route}/{silo}",
        ];
        foreach (var route in routes)
        {
            // The statistics change between two requests, and so does which lists are empty.
            await Eventually.Holds(
                $"both answer {route} with the same members",
                async () =>
                {
                    try
                    {
                        await Task.WhenAll(servers.Select(static server => Put(server, "a", "1")));
                    }
                    catch (Grpc.Core.RpcException exception) when (exception.StatusCode == Grpc.Core.StatusCode.Unavailable)
                    {
                        // On a busy machine, the leader can miss its heartbeats.
                        return false;
                    }

                    var answers = await Task.WhenAll(servers.Select(server => Invoke(server, route)));
                    Assert.All(answers, answer => Assert.Equal((route, HttpStatusCode.OK), (route, answer.Status)));
                    return Members(answers[0].Text).SetEquals(Members(answers[1].Text));
                },
                Generous,
                Cancellation);
        }

        async Task<(HttpStatusCode Status, string Text)> Invoke(Server server, string route)
        {
            using var answer = await http.GetAsync($"{server.Address}/console/grains/{route}", Cancellation);
            return (answer.StatusCode, await answer.Content.ReadAsStringAsync(Cancellation));
        }
    }

    private async Task<Server> Start(bool isOnRuntime, params string[] flags)
    {
        var server = NotStarted(null, flags);
        server.Program = isOnRuntime ? GranaryProgram.OnRuntime : null;
        await server.StartAgain(Cancellation);
        return server;
    }

    private static HashSet<string> Members(string json)
    {
        using var document = JsonDocument.Parse(json);
        return [.. Of(document.RootElement)];

        static IEnumerable<string> Of(JsonElement element) => element.ValueKind switch
        {
            JsonValueKind.Object => element.EnumerateObject().SelectMany(static member => Of(member.Value).Prepend(member.Name)),
            JsonValueKind.Array => element.EnumerateArray().SelectMany(Of),
            _ => [],
        };
    }
}
