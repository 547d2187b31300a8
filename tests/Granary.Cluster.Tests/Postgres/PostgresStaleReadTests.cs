using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>No member serves stale data, even a leader that has not noticed its successor.</summary>
[Needs(Need.Postgres)]
public sealed class PostgresStaleReadTests : PostgresTest
{
    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_leader_that_was_paused_serves_no_stale_read_and_becomes_a_follower()
    {
        var stopped = await Leader();
        var other = await Follower();
        await Put(stopped, "a", "old");
        Signals.Send(stopped.ProcessId, Signals.StandStill);

        // These calls wait in the paused process, which reads them when it resumes.
        var early = Enumerable.Range(0, 20).Select(_ => Invoke(stopped)).ToList();
        await Leads(other);
        await Put(other, "a", "new");
        var late = Enumerable.Range(0, 20).Select(_ => Invoke(stopped)).ToList();
        Signals.Send(stopped.ProcessId, Signals.Continue);

        Assert.All(await Task.WhenAll(early), static value => Assert.True(value is null or "old" or "new", value));
        Assert.All(await Task.WhenAll(late), static value => Assert.True(value is null or "new", value));
        Assert.Equal("new", (await Get(other, "a"))!.Value.ToStringUtf8());
        await Eventually.Holds("it follows", async () => await Invoke(stopped) == "new", Generous, Cancellation);

        static async Task<string?> Invoke(Server server)
        {
            try
            {
                return (await Get(server, "a"))!.Value.ToStringUtf8();
            }
            catch (RpcException)
            {
                return null;
            }
        }
    }

    /// <summary>Orleans forwards such a silo's calls to itself to the other silos, whose replicas lag.</summary>
    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_leader_that_is_declared_dead_serves_no_stale_read_before_it_exits()
    {
        var leader = await Leader();
        await Follower();
        await Follower();
        var read = 0;
        var working = Enumerable.Range(0, 4).Select(Work).ToArray();
        await Eventually.Holds("it is read", () => Task.FromResult(Volatile.Read(ref read) > 100), Generous, Cancellation);
        await Database.TakeForDead(leader, Cancellation);
        await Task.WhenAll(working);
        Assert.False(leader.IsRunning);

        async Task Work(int client)
        {
            var key = $"of {client}";
            for (var number = 1; leader.IsRunning; number++)
            {
                try
                {
                    await Put(leader, key, $"{number}");
                    Assert.Equal($"{number}", (await Get(leader, key))!.Value.ToStringUtf8());
                    Interlocked.Increment(ref read);
                }
                catch (RpcException)
                {
                    // The server is about to exit.
                    await Task.Delay(10, Cancellation);
                }
            }
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_compaction_is_visible_immediately_at_the_member_that_received_it()
    {
        await Leader();
        var follower = await Follower();
        var kv = new KV.KVClient(follower.Channel);
        for (var round = 0; round < 200; round++)
        {
            var revision = await Put(follower, "a", "1");
            await kv.CompactAsync(new CompactionRequest { Revision = revision }, cancellationToken: Cancellation);
            var old = new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("a"), Revision = revision - 1, Serializable = true };
            Assert.Equal(
                StatusCode.OutOfRange,
                (await Assert.ThrowsAsync<RpcException>(async () => await kv.RangeAsync(old, cancellationToken: Cancellation))).StatusCode);
        }
    }
}
