using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>With <c>--hold-upgrade</c>, every member runs this build, and then returns to the release that it came from.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.GitHistory)]
public sealed class UpgradeHoldTests : GroupTest
{
    private const string Hold = "--hold-upgrade";

    // Without the hold, these and the large values would move a store to format 7 and to blob files within seconds.
    private const string Checkpoints = "--experimental-enable-lease-checkpoint";
    private const int LargeMebibytes = 40;
    private const long LeaseTtl = 10_000;

    [Theory]
    [InlineData(ClusterEngine.Raft, Releases.BeforeVersion3, 2)]
    [InlineData(ClusterEngine.Postgres, Releases.BeforeVersion3, 2)]
    [InlineData(ClusterEngine.Raft, Releases.BeforeVersion4, 3)]
    [InlineData(ClusterEngine.Postgres, Releases.BeforeVersion4, 3)]
    [InlineData(ClusterEngine.Raft, Releases.BeforeVersion5, 4)]
    [InlineData(ClusterEngine.Postgres, Releases.BeforeVersion5, 4)]
    [InlineData(ClusterEngine.Raft, Releases.Last, 5)]
    [InlineData(ClusterEngine.Postgres, Releases.Last, 5)]
    public async Task A_cluster_under_load_is_upgraded_returned_and_upgraded_for_good(ClusterEngine engine, string commit, int version)
    {
        var release = await Releases.Program(commit, Cancellation);
        var group = await StartReleased(engine, release);
        var load = new Load(group.Servers);
        await using (load)
        {
            await RestartAll(program: null, Hold, Checkpoints);
            await ProvokeFormatChanges(group.Servers[0]);
            foreach (var server in group.Servers)
            {
                Assert.Equal((version, true), await VersionOf(server));
            }

            await RestartAll(release);
        }

        await load.AssertNothingIsLost(group.Servers[0]);
        await AssertEqualReplicas(group.Servers);

        foreach (var server in group.Servers)
        {
            await Restart(server, program: null);
        }

        await AwaitCurrentVersion(group);
        Assert.Equal((NextRelease.Version - 1, false), await VersionOf(group.Servers[2]));

        async Task RestartAll(string? program, params string[] flags)
        {
            foreach (var server in group.Servers)
            {
                await Restart(server, program, flags);
                await load.AwaitProgress();
            }
        }
    }

    [Theory]
    [InlineData(Releases.BeforeClusterVersions)]
    [InlineData(Releases.BeforeVersion3)]
    [InlineData(Releases.BeforeVersion4)]
    [InlineData(Releases.BeforeVersion5)]
    [InlineData(Releases.Last)]
    public async Task A_single_server_is_upgraded_and_returned(string commit)
    {
        var release = await Releases.Program(commit, Cancellation);
        await using var server = Server.NotStarted(Product.Granary, "--engine=embedded");
        server.Program = release;
        await server.StartAgain(Cancellation);
        await Write(server, "before", "1");

        await Restart(server, program: null, Hold, Checkpoints, "--range-churn-interval=5ms");
        await ProvokeFormatChanges(server);
        await Write(server, "held", "2");
        Assert.Equal((1, true), await VersionOf(server));
        await Restart(server, release);

        Assert.Equal(("1", "2"), (await Read(server, "before"), await Read(server, "held")));
        Assert.Equal(1 << 20, (await Get(server, $"large{LargeMebibytes - 1}"))!.Value.Length);
    }

    private static async Task Restart(Server server, string? program, params string[] flags)
    {
        Assert.Equal(0, await server.Stop(Cancellation));
        server.Program = program;
        Array.ForEach(flags, server.Flags.Add);
        await server.StartAgain(Cancellation);
        Array.ForEach(flags, flag => server.Flags.Remove(flag));
    }

    private static async Task ProvokeFormatChanges(Server server)
    {
        var leases = new Lease.LeaseClient(server.Channel);
        var lease = await Retried(
            async () => await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = LeaseTtl }, null, null, Cancellation));
        await WriteMebibytes(server, "large", LargeMebibytes);

        // The interval between checkpoints doubles with the term's age.
        var aged = await Remaining() - 10;
        await Eventually.Holds("rounds of checkpoints have passed", async () => await Remaining() < aged, Extended, Cancellation);

        Task<long> Remaining() => Retried(
            async () =>
                (await leases.LeaseTimeToLiveAsync(new LeaseTimeToLiveRequest { ID = lease.ID }, cancellationToken: Cancellation)).TTL);
    }

    private static async Task<(int Version, bool IsHeld)> VersionOf(Server server)
    {
        var status = JsonNode.Parse((await Tool.Granary(Cancellation, "status", "--json", "--endpoint", server.Endpoint)).Output)!;
        return ((int)status["clusterVersion"]!, (bool)status["upgradeHeld"]!);
    }

    /// <summary>Puts new keys through each member in turn, and records the acknowledged ones.</summary>
    private sealed class Load : IAsyncDisposable
    {
        private const int MaxPuts = 20_000;

        private readonly ConcurrentDictionary<string, long> _acknowledged = [];
        private readonly Task _running;
        private volatile bool _isStopping;

        public Load(IReadOnlyList<Server> servers) => _running = Run(servers);

        public Task AwaitProgress()
        {
            var target = _acknowledged.Count + 10;
            return Eventually.Holds("puts succeed", () => Task.FromResult(_acknowledged.Count >= target), Extended, Cancellation);
        }

        public async Task AssertNothingIsLost(Server server)
        {
            var range = new RangeRequest { Key = ByteString.CopyFromUtf8("load/"), RangeEnd = ByteString.CopyFromUtf8("load0") };
            var stored = await Retried(
                async () => await new KV.KVClient(server.Channel).RangeAsync(range, cancellationToken: Cancellation));
            var revisions = stored.Kvs.ToDictionary(static one => one.Key.ToStringUtf8(), static one => one.ModRevision);
            Assert.Empty(_acknowledged.Except(revisions));
        }

        public async ValueTask DisposeAsync()
        {
            _isStopping = true;
            await _running;
        }

        private async Task Run(IReadOnlyList<Server> servers)
        {
            using var pace = new PeriodicTimer(TimeSpan.FromMilliseconds(25));
            for (var i = 0; i < MaxPuts && !_isStopping && await pace.WaitForNextTickAsync(Cancellation); i++)
            {
                try
                {
                    _acknowledged[$"load/{i}"] = await Put(servers[i % servers.Count], $"load/{i}", "", TimeSpan.FromSeconds(5));
                }
                catch (Exception exception) when (exception is RpcException or ObjectDisposedException)
                {
                    // That member is restarting.
                }
            }
        }
    }
}
