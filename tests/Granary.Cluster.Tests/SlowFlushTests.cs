using Google.Protobuf;

namespace Granary.Cluster.Tests;

/// <summary>A cluster whose flushes take most of the election timeout keeps its leader, so its leases must expire.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class SlowFlushTests : GroupTest
{
    // The leader lease then holds for a third of the time. A lease that aged only in that time would outlast the deadline.
    private static readonly TimeSpan FlushTime = TimeSpan.FromSeconds(2);

    [Fact]
    [Needs(Need.Strace)]
    public async Task A_lease_expires_although_the_disks_of_all_Raft_members_are_slow()
    {
        var group = await StartThree(ClusterEngine.Raft);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        await PutWithLease(leader, ttlSeconds: 35);

        await using var first = await SlowFlushes.Begin(group.Servers[0], FlushTime, Cancellation, "granary raft");
        await using var second = await SlowFlushes.Begin(group.Servers[1], FlushTime, Cancellation, "granary raft");
        await using var third = await SlowFlushes.Begin(group.Servers[2], FlushTime, Cancellation, "granary raft");
        await AssertExpiresDuringWrites(leader);
    }

    [Fact]
    [Needs(Need.Postgres)]
    public async Task A_lease_expires_although_the_heartbeats_to_PostgreSQL_are_slow()
    {
        var group = Own(await PostgresGroup.Start(1, hasWires: false, diskMebibytes: null, Cancellation, "--election-timeout=1000"));
        await PutWithLease(group.Servers[0], ttlSeconds: 10);

        await group.Database.Execute(
            """
            CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(0.85); RETURN NEW; END';
            CREATE TRIGGER slow BEFORE UPDATE ON granary.leadership FOR EACH ROW EXECUTE FUNCTION slow();
            """,
            Cancellation);
        await AssertExpiresDuringWrites(group.Servers[0]);
    }

    private static async Task PutWithLease(Server server, int ttlSeconds)
    {
        var lease = await new Lease.LeaseClient(server.Channel)
            .LeaseGrantAsync(new() { TTL = ttlSeconds }, cancellationToken: Cancellation);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("leased"), Lease = lease.ID };
        await new KV.KVClient(server.Channel).PutAsync(put, cancellationToken: Cancellation);
    }

    private static async Task AssertExpiresDuringWrites(Server leader)
    {
        var term = (await StatusOf(leader)).RaftTerm;
        await Task.WhenAll(WriteUntilExpiry("a"), WriteUntilExpiry("b"));
        Assert.Equal(term, (await StatusOf(leader)).RaftTerm);

        Task WriteUntilExpiry(string key) => Eventually.Holds(
            "the lease has expired",
            async () =>
            {
                await Put(leader, key, "");
                return await Get(leader, "leased", isSerializable: true) is null;
            },
            Generous,
            Cancellation);
    }
}
