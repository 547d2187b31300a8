using System.Text.RegularExpressions;
using Google.Protobuf;
using Granary.Cluster.Tests.Raft;

namespace Granary.Cluster.Tests;

/// <summary>Members in every role export the series that the alerts and the dashboard query. MetricsTests covers a single server.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed partial class RoleMetricsTests : RaftTest
{
    private const string Flushes = "etcd_disk_wal_fsync_duration_seconds_count";
    private const string LogBytes = "etcd_disk_wal_write_bytes_total";
    private const string Applies = "etcd_disk_backend_commit_duration_seconds_count";

    // These are prefixes of names.
    private static readonly string[] OnlyOfLeader = ["granary_batch_", "granary_log_group_commits_", "granary_leases_expiry_lateness_"];
    private static readonly string[] OnlyWithWitness = ["granary_raft_witness_"];
    private static readonly string[] OfWitness = ["etcd_server_has_leader", "granary_log_flush_", "granary_log_bytes_", "process_"];

    private static readonly string[] Queried =
    [
        .. from file in (string[])["alerts.yml", "grafana/granary.json"]
           from match in MetricName().Matches(File.ReadAllText(Path.Combine(Repository.Root, "silo-config", "telemetry", file)))

           // The runtime exports the heap size after its first collection.
           where !match.Value.StartsWith("dotnet_gc_last_collection_", StringComparison.Ordinal)

           // These need subscribing grains. The Streams suite reads them.
           where !match.Value.StartsWith("granary_subscription_", StringComparison.Ordinal)

           // An application exports these. The Application suite reads them.
           where !match.Value.StartsWith("granary_queue_oldest_", StringComparison.Ordinal)

           // These need a named store. The Server suite reads them.
           where !match.Value.StartsWith("granary_named_store_", StringComparison.Ordinal)
           select match.Value,
    ];

    [Fact]
    public async Task Raft_members_export_their_series_and_the_latency_of_their_own_disks()
    {
        var group = NewGroup();
        var witnessUrl = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        var witness = group.Prepare(3)[2];
        witness.Flags.Add("--witness");
        witness.Flags.Add($"--listen-metrics-urls={witnessUrl}");
        var replica = group.PrepareReadReplica();
        await group.StartAll(Cancellation);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = AnyBut(group, leader, witness, replica);
        await Use(leader, follower, replica);

        await AssertExports(leader.Address, Queried);
        await AssertExports(follower.Address, Queried.Except(Matching([.. OnlyOfLeader, .. OnlyWithWitness])));
        await AssertExports(replica.Address, Queried.Except(Matching([.. OnlyOfLeader, .. OnlyWithWitness])));
        await AssertExports(witnessUrl, Matching(OfWitness));
        await AssertCountsWrites(leader, witnessUrl, Flushes, LogBytes);
        foreach (var server in (Server[])[leader, follower, replica])
        {
            await AssertCountsWrites(leader, server.Address, Flushes, LogBytes, Applies);
        }
    }

    [Fact]
    [Needs(Need.Postgres)]
    public async Task PostgreSQL_members_export_their_series_and_the_latency_of_their_stores()
    {
        var group = Own(await PostgresGroup.Start(2, hasWires: false, diskMebibytes: null, Cancellation, "--election-timeout=3000"));
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var follower = AnyBut(group, leader);
        await Use(leader, follower);

        await AssertExports(leader.Address, Queried.Except(Matching(OnlyWithWitness)));
        await AssertExports(follower.Address, Queried.Except(Matching([.. OnlyOfLeader, .. OnlyWithWitness, "granary_log_flush_"])));
        await AssertCountsWrites(leader, leader.Address, Flushes, LogBytes, Applies);
        await AssertCountsWrites(leader, follower.Address, Applies);
    }

    private static IEnumerable<string> Matching(string[] prefixes) =>
        Queried.Where(name => prefixes.Any(prefix => name.StartsWith(prefix, StringComparison.Ordinal)));

    // Each member serves a write and reads, and a lease expires.
    private static async Task Use(params Server[] servers)
    {
        foreach (var server in servers)
        {
            var lease = await new Lease.LeaseClient(server.Channel).LeaseGrantAsync(new() { TTL = 5 }, cancellationToken: Cancellation);
            var put = new PutRequest { Key = ByteString.CopyFromUtf8("leased"), Lease = lease.ID };
            await new KV.KVClient(server.Channel).PutAsync(put, cancellationToken: Cancellation);
            await Get(server, "leased");
        }

        await Eventually.Holds("the lease has expired", async () => await Get(servers[0], "leased") is null, Generous, Cancellation);
    }

    private static async Task AssertExports(string address, IEnumerable<string> names)
    {
        var page = await PlainHttp.Get($"{address}/metrics", Cancellation);
        Assert.DoesNotContain("otel_metric_overflow", page, StringComparison.Ordinal);
        var exported = page.Split('\n').Select(static line => line.Split(' ', '{')[0]);
        Assert.Empty(names.Except(exported));
    }

    private static async Task AssertCountsWrites(Server leader, string address, params string[] names)
    {
        foreach (var name in names)
        {
            var before = await RaftGroup.Metric(address, name, Cancellation);
            Assert.True(before > 0, $"{name} is absent or zero at {address}");
            await Write(leader, "key");
            await Eventually.Holds(
                $"{name} grows", async () => await RaftGroup.Metric(address, name, Cancellation) > before, Generous, Cancellation);
        }
    }

    [GeneratedRegex(@"\b(etcd|granary|grpc_server|process|dotnet|orleans|kestrel)_[a-z_]+")]
    private static partial Regex MetricName();
}
