using Granary.Client;
using Microsoft.AspNetCore.Builder;

namespace Granary.Application.Tests.Web;

/// <summary>An application changes its number of replicas.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class ReplicaCountTests : WebTest
{
    private readonly string[] _peerUrls = [.. Enumerable.Range(0, 3).Select(static _ => $"http://127.0.0.1:{LoopbackPorts.Take()}")];

    protected override TimeSpan StartTimeout => Extended;

    [Fact]
    public async Task Instances_without_data_wait_for_the_single_instance_and_serve_its_state()
    {
        var single = await Start("Granary:Name=i0", "Granary:DataDir=data0");
        await Cart(single, "a").Add();
        await Stop(single);

        Task<WebApplication>[] joining = [StartReplica(1, of: 3), StartReplica(2, of: 3)];
        await Eventually.Holds(
            "both wait", () => Task.FromResult(Log.CountOf("no data, and i0 may have a store") >= 2), Extended, Cancellation);
        var apps = await Task.WhenAll([StartReplica(0, of: 3), .. joining]);

        Assert.NotEqual(0, Log.CountOf("Start those members too"));
        foreach (var app in apps)
        {
            await Cart(app, "a").Add();
        }

        Assert.Equal(4, await Cart(apps[1], "a").Count());
        Assert.Equal(3, (await GrainsOf(apps[2]).GetGrain<IManagementGrain>(0).GetHosts(onlyActive: true, Cancellation)).Count);
    }

    [Fact]
    public async Task A_founder_whose_directory_is_mistyped_lets_no_other_create_a_store()
    {
        await Stop(await Start("Granary:Name=i0", "Granary:DataDir=original"));
        var mistyped = StartReplica(0, of: 2);
        await Eventually.Holds("it objects", () => Task.FromResult(Log.CountOf("would start empty") > 0), Extended, Cancellation);

        var other = StartReplica(1, of: 2);

        await Assert.ThrowsAsync<OrleansConfigurationException>(() => mistyped);
        Assert.Equal(1, await Cart(await StartReplica(0, of: 2, "Granary:DataDir=original"), "a").Add());
        Assert.Equal(2, await Cart(await other, "a").Add());
    }

    [Fact]
    public async Task A_majority_of_the_founders_starts_after_the_wait()
    {
        const string Wait = "Granary:InitialClusterWait=00:00:01";

        var apps = await Task.WhenAll(StartReplica(0, of: 3, Wait), StartReplica(1, of: 3, Wait));

        await Cart(apps[0], "a").Add();
        Assert.NotEqual(0, Log.CountOf("within Granary:InitialClusterWait"));
    }

    [Fact]
    public async Task Either_of_two_replicas_serves_while_the_other_is_stopped_and_can_remove_it()
    {
        var apps = await Task.WhenAll(StartReplica(0, of: 2), StartReplica(1, of: 2));

        // The instance that stays becomes the leader, so the next one to stop is the leader.
        await Stop(apps[0]);
        await Cart(apps[1], "a").Add();
        apps[0] = await StartReplica(0, of: 2);
        await Stop(apps[1]);
        await Cart(apps[0], "a").Add();

        var administration = StoreOf(apps[0]).Administration;
        var stopped = (await administration.ListMembersAsync(Cancellation)).Single(static member => member.Name == "i1");
        await administration.RemoveMemberAsync(stopped.Id, Cancellation);
        await Stop(apps[0]);
        Assert.Equal(2, await Cart(await StartReplica(0, of: 2), "a").Count());
        Assert.Equal(0, Log.CountOf("may leave it without a quorum"));
    }

    [Fact]
    public async Task Two_replicas_that_stop_together_start_again_with_their_state()
    {
        var apps = await Task.WhenAll(StartReplica(0, of: 2), StartReplica(1, of: 2));
        await Cart(apps[0], "a").AddUnsaved();

        await Task.WhenAll(apps.Select(Stop));

        apps = await Task.WhenAll(StartReplica(0, of: 2), StartReplica(1, of: 2));
        Assert.Equal(1, await Cart(apps[1], "a").Count());
    }

    private Task<WebApplication> StartReplica(int index, int of, params string[] settings) => Start(
    [
        $"Granary:Name=i{index}",
        $"Granary:DataDir=data{index}",
        $"Granary:ListenClientUrls=http://127.0.0.1:{LoopbackPorts.Take()}",
        $"Granary:ListenPeerUrls={_peerUrls[index]}",
        $"Granary:InitialCluster={string.Join(',', _peerUrls.Take(of).Select(static (url, i) => $"i{i}={url}"))}",
        "Granary:ElectionTimeout=3000",
        .. settings,
    ]);
}
