using System.Security.Cryptography;
using Granary.Client;

namespace Granary.Application.Tests;

/// <summary>One of three instances with <c>UseGranary()</c> has a replica that does not serve. The other two are enough.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class SickInstanceTests
{
    private const string Relaying = "so its calls go through the silo";

    private ShopCluster _cluster = null!;
    private ShopLedger _ledger = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(ReplicaFault.FullDisk, ClusterEngine.Raft)]
    [InlineData(ReplicaFault.StalledDisk, ClusterEngine.Raft)]
    [InlineData(ReplicaFault.CutPeerLink, ClusterEngine.Raft)]
    [InlineData(ReplicaFault.FullDisk, ClusterEngine.Postgres)]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux, Need.Mounts, Need.Strace)]
    public async Task All_grains_work_while_the_leaders_replica_does_not_and_it_returns_by_itself(ReplicaFault fault, ClusterEngine engine)
    {
        await using var cluster = await Start(engine, fault);
        var leader = await Leader();
        await _ledger.AddUnsaved(leader);

        await using var sick = await SickInstance.Make(cluster, leader, fault);

        await sick.CheckThatAllGrainsWork(_ledger);
        await sick.Recover();
        await _ledger.Check(leader);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Needs(Need.Linux)]
    public async Task Grains_save_at_deactivation_through_another_instance(bool doAllStop)
    {
        await using var cluster = await Start(ClusterEngine.Raft, ReplicaFault.CutPeerLink);
        var shop = cluster.Founders[2];
        await using var sick = await SickInstance.Make(cluster, shop, ReplicaFault.CutPeerLink);
        await AwaitLog(shop, Relaying);
        await _ledger.AddUnsaved(shop);

        await (doAllStop ? cluster.StopAll() : ShopCluster.Stop(shop.Server));
        _ledger.RecordExit(shop, isClean: true);

        await sick.DisposeAsync();
        await (doAllStop ? cluster.StartAll() : Task.CompletedTask);
        await _ledger.Check(sick.Healthy);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux, Need.Strace)]
    public async Task When_a_replica_fails_for_good_its_grains_save_before_the_exit()
    {
        await using var cluster = await Start(ClusterEngine.Raft);
        var shop = cluster.Founders[2];
        await _ledger.AddUnsaved(shop);

        await using (await FailingFlush.Begin(shop.Server, Cancellation))
        {
            Assert.Equal(74, await shop.Server.Ended("a failed flush", Cancellation));
        }

        _ledger.RecordExit(shop, isClean: true);

        await _ledger.Check(cluster.Founders[0]);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux)]
    public async Task A_cut_off_instance_stops_when_its_member_is_removed()
    {
        await using var cluster = await Start(ClusterEngine.Raft, ReplicaFault.CutPeerLink);
        var shop = cluster.Founders[2];
        await using var sick = await SickInstance.Make(cluster, shop, ReplicaFault.CutPeerLink);

        await cluster.Remove(shop.Server);

        Assert.Equal(74, await shop.Server.Ended("its removal", Cancellation));
        Assert.Contains("has been removed", shop.Server.Log, StringComparison.Ordinal);
        await _ledger.AddToAll(sick.Healthy, Generous);
    }

    // With the first size the transfer does not fit, and with the second only its loading does not.
    [Theory]
    [InlineData(100)]
    [InlineData(260)]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux, Need.Mounts)]
    public async Task A_snapshot_that_meets_a_full_disk_waits_for_space(int freeMebibytes)
    {
        await using var cluster = await Start(ClusterEngine.Raft, ReplicaFault.FullDisk, ReplicaFault.CutPeerLink);
        var shop = cluster.Founders[2];
        await using var cut = await SickInstance.Make(cluster, shop, ReplicaFault.CutPeerLink);
        await AwaitLog(shop, Relaying);
        await _ledger.AddUnsaved(shop);
        await Write(cut.Healthy, mebibytes: 160);
        var disk = cluster.Group.DiskOf(shop.Server);
        disk.Fill(leaving: freeMebibytes << 20);

        await cut.DisposeAsync();

        await AwaitLog(shop, "needs a snapshot, and will lag until disk space is freed");
        await cut.CheckThatAllGrainsWork(_ledger);
        disk.Free();
        await cut.Recover();
        await _ledger.Check(shop);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux, Need.Mounts)]
    public async Task A_leader_that_cannot_apply_its_log_reopens_its_replica_when_space_is_freed()
    {
        await using var cluster = await Start(ClusterEngine.Raft, ReplicaFault.FullDisk);
        var leader = await Leader();
        await _ledger.AddUnsaved(leader);
        var followers = cluster.Founders.FindAll(shop => shop != leader);
        await using var client = new GranaryClient(leader.Server.Address);

        // With no space elsewhere it stays the leader. Its log still takes changes of roles, until its write buffer is full.
        followers.Append(leader).ToList().ForEach(shop => cluster.Group.DiskOf(shop.Server).Fill(leaving: shop == leader ? 0 : 70 << 20));
        await Eventually.Holds("a record cannot be applied", FailsToAddRole, Generous, Cancellation);
        followers.ForEach(shop => cluster.Group.DiskOf(shop.Server).Free());

        await AwaitLog(leader, "replica stays closed until");
        await using var sick = SickInstance.WithFullDisk(cluster, leader);
        await sick.CheckThatAllGrainsWork(_ledger);
        await sick.Recover();

        async Task<bool> FailsToAddRole()
        {
            var adding = client.Administration.AddRoleAsync(RandomNumberGenerator.GetHexString(500_000), Cancellation);
            await adding.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return adding.IsFaulted;
        }
    }

    private static Task AwaitLog(ShopInstance shop, string text) => Eventually.Holds(
        $"the log has '{text}'", () => Task.FromResult(shop.Server.Log.Contains(text, StringComparison.Ordinal)), Generous, Cancellation);

    private static async Task Write(ShopInstance entry, int mebibytes)
    {
        await using var client = new GranaryClient(entry.Server.Address);
        for (var key = 0; key < mebibytes; key++)
        {
            await client.PutAsync($"bulk/{key}", RandomNumberGenerator.GetBytes(1 << 20), cancellationToken: Cancellation);
        }
    }

    private async Task<ShopCluster> Start(ClusterEngine engine, params ReplicaFault[] faults)
    {
        _cluster = await ShopCluster.Prepare(engine, ShopDeployment.Replicas, faults);
        try
        {
            await _cluster.StartAll();
            _ledger = await ShopLedger.Open(_cluster.Founders[0]);
            return _cluster;
        }
        catch
        {
            await _cluster.DisposeAsync();
            throw;
        }
    }

    private async Task<ShopInstance> Leader()
    {
        var leader = await _cluster.Group.AwaitLeader(Generous, Cancellation);
        return _cluster.Founders.Single(shop => shop.Server == leader);
    }
}
