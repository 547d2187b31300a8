using Microsoft.AspNetCore.Builder;

namespace Granary.Application.Tests.Web;

/// <summary>Three instances that all have <c>Granary:RestoreTo</c>.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ClusterRestoreTests : BackedUpTest
{
    private const string Latest = "Granary:RestoreTo=latest";
    private const string NoWait = "Granary:InitialClusterWait=00:00:00.1";
    private const string Restored = "Restored revision";

    private readonly string[] _peerUrls = [.. Enumerable.Range(0, 3).Select(static _ => $"http://127.0.0.1:{LoopbackPorts.Take()}")];

    protected override TimeSpan StartTimeout => Extended;

    [Fact]
    public async Task One_instance_restores_for_all_and_a_lost_disk_rejoins_instead()
    {
        var apps = await Task.WhenAll(StartReplica(0, "lost"), StartReplica(1, "lost"), StartReplica(2, "lost"));
        await Cart(apps[0], "a").Add();
        await AwaitBackup(apps[0]);
        await Task.WhenAll(apps.Select(Stop));

        // These two are a majority, which would otherwise create an empty store.
        Task<WebApplication>[] waiting = [StartReplica(1, "new", Latest, NoWait), StartReplica(2, "new", Latest, NoWait)];
        await AwaitLog("i0 restores the backup for all", count: 2);
        apps = await Task.WhenAll([StartReplica(0, "new", Latest), .. waiting]);
        Assert.Equal(2, await Cart(apps[2], "a").Add());

        var administration = StoreOf(apps[1]).Administration;
        await Eventually.Holds("all three vote", async () => await Voters() == 3, Extended, Cancellation);
        await Stop(apps[0]);
        var refusal = await Assert.ThrowsAnyAsync<Exception>(() => StartReplica(0, "replaced", Latest));
        Assert.Contains("etcdctl member remove", refusal.Message, StringComparison.Ordinal);

        var lost = (await administration.ListMembersAsync(Cancellation)).Single(static member => member.Name == "i0");
        await administration.RemoveMemberAsync(lost.Id, Cancellation);
        await administration.AddMemberAsync([_peerUrls[0]], cancellationToken: Cancellation);
        var rejoined = await StartReplica(0, "replaced", Latest, "Granary:InitialClusterState=existing");
        Assert.Equal(3, await Cart(rejoined, "a").Add());
        Assert.Equal(1, Log.CountOf(Restored));

        async Task<int> Voters() => (await administration.ListMembersAsync(Cancellation)).Count(static member => !member.IsLearner);
    }

    [Fact]
    public async Task The_restore_needs_a_majority_without_data()
    {
        var single = await Start(WithBackup);
        await Cart(single, "a").Add();
        await AwaitBackup(single);
        await Stop(single);

        var first = StartReplica(0, "new", Latest, NoWait);
        await AwaitLog("It needs a response from a majority", count: 2);
        Assert.Equal(0, Log.CountOf(Restored));

        var apps = await Task.WhenAll(first, StartReplica(2, "new", Latest, NoWait));
        Assert.Equal(1, await Cart(apps[1], "a").Count());
    }

    private Task AwaitLog(string words, int count) =>
        Eventually.Holds($"the log has \"{words}\"", () => Task.FromResult(Log.CountOf(words) >= count), Extended, Cancellation);

    private Task<WebApplication> StartReplica(int index, string disk, params string[] settings) => Start(
    [
        $"Granary:Name=i{index}",
        $"Granary:DataDir={disk}{index}",
        $"Granary:ListenClientUrls=http://127.0.0.1:{LoopbackPorts.Take()}",
        $"Granary:ListenPeerUrls={_peerUrls[index]}",
        $"Granary:InitialCluster={string.Join(',', _peerUrls.Select(static (url, i) => $"i{i}={url}"))}",
        "Granary:ElectionTimeout=3000",
        .. WithBackup,
        .. settings,
    ]);
}
