using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>When one member's disk is full, the others continue, and so do that member's clients where possible.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Mounts, Need.Postgres)]
public sealed class PostgresDiskTests : PostgresTest
{
    private const int Mebibytes = 300;

    [Theory]
    [InlineData(0)]
    [InlineData(50 << 20)]
    public async Task A_leader_whose_disk_is_full_has_another_one_lead(long left)
    {
        var full = NotStarted(null);
        using var disk = SmallDisk.Over(full.Home, Mebibytes);
        await full.StartAgain(Cancellation);
        var other = await Follower();
        await Put(full, "a", "1");
        disk.Fill(left);
        await Leads(other);
        var revision = await Put(other, "b", "2");
        Assert.True(await Put(other, "b", "3") > revision);
        disk.Free();

        // The member may have exited. It is restarted, as a supervisor would do.
        if (!full.IsRunning)
        {
            await full.Kill(Cancellation);
            await full.StartAgain(Cancellation);
        }

        await Eventually.Holds(
            "it serves as before", async () => (await Get(full, "b"))?.Value.ToStringUtf8() == "3", Generous, Cancellation);
        Assert.True(await Put(full, "c", "4") > revision);
        Assert.True(await Database.IsLedBy(other, Cancellation));
    }

    [Fact]
    public async Task A_follower_with_a_full_disk_forwards_writes_to_the_leader()
    {
        var leader = await Leader();
        var full = NotStarted(null);
        using var disk = SmallDisk.Over(full.Home, Mebibytes);
        await full.StartAgain(Cancellation);
        disk.Fill(leaving: 50 << 20);
        await Eventually.Holds(
            "it has seen that",
            async () => (await PlainHttp.Get(full.Address + "/health", Cancellation)).Contains("NOSPACE", StringComparison.Ordinal),
            Generous,
            Cancellation);
        await Put(full, "a", "1");
        Assert.Equal("1", (await Get(leader, "a"))!.Value.ToStringUtf8());
        Assert.Equal("1", (await Get(full, "a"))!.Value.ToStringUtf8());
    }

    [Fact]
    public async Task A_server_that_lags_because_its_disk_is_full_is_not_ready_until_it_has_caught_up()
    {
        var leader = await Leader();
        var full = NotStarted(null);
        using var disk = SmallDisk.Over(full.Home, Mebibytes);
        await full.StartAgain(Cancellation);
        await Put(full, "a", "0");
        disk.Fill(leaving: 0);
        using var http = new HttpClient();
        var writes = 0;
        await Eventually.Holds(
            "it is not ready any more",
            async () =>
            {
                await Put(leader, "a", $"{++writes}{new string('.', 1 << 20)}");
                return writes % 50 == 0 && !await IsReady();
            },
            Generous,
            Cancellation);
        disk.Free();
        await Eventually.Holds("it is ready again", IsReady, Generous, Cancellation);
        Assert.StartsWith($"{writes}.", (await Get(full, "a"))!.Value.ToStringUtf8(), StringComparison.Ordinal);

        async Task<bool> IsReady()
        {
            using var readiness = await http.GetAsync(new Uri($"{full.Address}/readyz"), Cancellation);
            return readiness.IsSuccessStatusCode;
        }
    }

    [Fact]
    public async Task With_all_disks_full_the_leader_stays_and_every_member_rejects_writes()
    {
        var first = NotStarted(null, "--election-timeout=10000");
        var second = NotStarted(null, "--election-timeout=10000");
        using var disk = SmallDisk.Over(first.Home, Mebibytes);
        using var other = SmallDisk.Over(second.Home, Mebibytes);
        await first.StartAgain(Cancellation);
        await second.StartAgain(Cancellation);

        // The follower first: until it has noticed that its disk is full, the leader would rightly hand over to it.
        other.Fill(leaving: 50 << 20);
        await Eventually.Holds(
            "the follower reports its full disk",
            async () => (await PlainHttp.Get(second.Address + "/health", Cancellation)).Contains("NOSPACE", StringComparison.Ordinal),
            Generous,
            Cancellation);
        disk.Fill(leaving: 50 << 20);
        foreach (var server in (Server[])[first, second])
        {
            await Eventually.Holds(
                "a put is refused",
                async () => await Refusal(server) == "etcdserver: mvcc: database space exceeded",
                Generous,
                Cancellation);
        }

        Assert.True(await Database.IsLedBy(first, Cancellation));
        disk.Free();
        foreach (var server in (Server[])[first, second])
        {
            await Eventually.Holds("puts go on", async () => await Refusal(server) is null, Generous, Cancellation);
        }
    }

    private static async Task<string?> Refusal(Server server)
    {
        try
        {
            await Put(server, "a", "1");
            return null;
        }
        catch (RpcException exception)
        {
            return exception.Status.Detail;
        }
    }
}
