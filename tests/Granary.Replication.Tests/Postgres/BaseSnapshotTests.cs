using Granary.Protos;
using Granary.Replication.Engines;
using Granary.Replication.Postgres;
using Granary.Replication.Roles;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Tests.Postgres;

/// <summary>A replica can resume from any base snapshot that is still retained, and from no other.</summary>
[Needs(Need.Postgres)]
public sealed class BaseSnapshotTests : IDisposable
{
    private static readonly string Value = new('v', 100_000);

    private readonly string _directory = Directory.CreateTempSubdirectory("granary-base-").FullName;
    private readonly List<IStore> _stores = [];
    private readonly List<Replica> _replicas = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_replica_resumes_from_the_oldest_retained_snapshot_and_an_older_one_is_rebuilt()
    {
        await using var postgres = await PostgresServer.Start(Cancellation);
        await using var server = Server.NotStarted(
            Product.Granary, "--engine=postgres", $"--postgres={postgres.ConnectionString()}", "--postgres-snapshot-bytes=500000");
        await server.StartAgain(Cancellation);
        using var database = PostgresStart.Open(
            new PostgresOptions { ConnectionString = postgres.ConnectionString() }, NullLogger.Instance, Cancellation);
        await PutUntil(async () => await Scalar("SELECT coalesce(max(index), 0) FROM granary.snapshot") > 0);
        var before = SeededFromNewest();

        // The log is reclaimed by whole segments, and under heavy writes one segment spans several snapshots.
        await PutUntil(async () => await Scalar("SELECT min(index) FROM granary.log") > StateOf(before).AppliedIndex + 1);
        await server.Stop(Cancellation);

        var leftAt = await Scalar("SELECT min(index) FROM granary.snapshot");
        var newer = $"FROM granary.snapshot WHERE index > {leftAt}";
        await postgres.Execute($"CREATE TABLE hidden AS SELECT * {newer}; DELETE {newer}", Cancellation);
        var at = SeededFromNewest();
        await postgres.Execute("INSERT INTO granary.snapshot SELECT * FROM hidden", Cancellation);
        Assert.True(await Scalar("SELECT max(index) FROM granary.snapshot") > leftAt);

        var last = await Scalar("SELECT max(index) FROM granary.log");
        PostgresStart.Seed(database, at, fromScratch: false, NullLogger.Instance, Cancellation);
        Assert.Equal(leftAt, StateOf(at).AppliedIndex);
        Assert.Equal(last, CaughtUp(at));

        Assert.Throws<ReplicaTooOldException>(() => CaughtUp(before));
        PostgresStart.Seed(database, before, fromScratch: true, NullLogger.Instance, Cancellation);
        Assert.Equal(last, CaughtUp(before));

        IStore SeededFromNewest()
        {
            var store = new RocksStore(new RocksStoreOptions { Directory = Path.Combine(_directory, $"{_stores.Count}"), MemoryBytes = 12 << 20 });
            _stores.Add(store);
            PostgresStart.Seed(database, store, fromScratch: false, NullLogger.Instance, Cancellation);
            return store;
        }

        async Task PutUntil(Func<Task<bool>> isEnough)
        {
            var kv = new KV.KVClient(server.Channel);
            for (var i = 0; !await isEnough(); i++)
            {
                await kv.PutAsync(
                    new PutRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8($"k{i % 7}"), Value = Google.Protobuf.ByteString.CopyFromUtf8($"{i}{Value}") },
                    cancellationToken: Cancellation);
            }
        }

        async Task<long> Scalar(string sql) => (long)(await postgres.Execute(sql, Cancellation))!;

        long CaughtUp(IStore store)
        {
            var replica = new Replica(store);
            _replicas.Add(replica);
            var follower = new Follower(replica, NullLogger.Instance, Cancellation);
            follower.Begin();
            PostgresStart.CatchUp(database, follower, NullLogger.Instance, Cancellation);
            return follower.AppliedIndex;
        }
    }

    public void Dispose()
    {
        // The store stays open as long as a replica uses it.
        _replicas.ForEach(static replica => replica.Dispose());
        _stores.ForEach(static store => store.Dispose());
        Directory.Delete(_directory, recursive: true);
    }

    private static ReplicaState StateOf(IStore store) => ReplicaCopy.StateOf(store)!;
}
