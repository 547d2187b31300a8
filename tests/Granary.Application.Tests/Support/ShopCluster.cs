using Granary.Client;
using Member = Granary.TestSupport.Server;

namespace Granary.Application.Tests.Support;

/// <summary>Processes of the shop and of other members, and what an operator does with them.</summary>
internal sealed class ShopCluster(MemberGroup group) : IAsyncDisposable
{
    private readonly List<Member> _nonMembers = [];

    /// <summary>The shop of this build, unless the variable names another one.</summary>
    public static string Program { get; } = Environment.GetEnvironmentVariable("GRANARY_TEST_SHOP")
        ?? Path.GetFullPath(Path.Combine(AppContext.BaseDirectory.Replace("Application.Tests", "TestShop"), "Granary.TestShop"));

    public MemberGroup Group => group;

    public List<ShopInstance> Founders { get; } = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Creates the instances without starting them.</summary>
    /// <param name="faults">The faults that the test will inject. Some need proxies or disks of their own.</param>
    public static async Task<ShopCluster> Prepare(
        ClusterEngine engine, ShopDeployment deployment = ShopDeployment.Replicas, params ReplicaFault[] faults)
    {
        var product = deployment == ShopDeployment.SeparateEtcd ? Product.Etcd : Product.Granary;
        var hasWires = faults.Contains(ReplicaFault.CutPeerLink);
        int? diskMebibytes = faults.Contains(ReplicaFault.FullDisk) ? 2048 : null;
        MemberGroup group = engine == ClusterEngine.Raft
            ? new RaftGroup(product) { HasWires = hasWires, DiskMebibytes = diskMebibytes }
            : await PostgresGroup.Start(0, hasWires, diskMebibytes, Cancellation);
        var cluster = new ShopCluster(group);
        if (deployment is ShopDeployment.SeparateEtcd or ShopDeployment.SeparateGranary)
        {
            await ((RaftGroup)group).Found(1, Cancellation);
            cluster.Founders.AddRange([cluster.NewDiskless(), cluster.NewDiskless(), cluster.NewDiskless()]);
        }
        else if (deployment == ShopDeployment.Alone)
        {
            cluster.Founders.Add(AsInstance(cluster.NewNonMember()));
        }
        else
        {
            var members = group is RaftGroup raft ? raft.Prepare(3) : [cluster.NewJoiner(), cluster.NewJoiner(), cluster.NewJoiner()];
            cluster.Founders.AddRange(members.Select(static member => AsInstance(member)));
        }

        return cluster;
    }

    public static ShopInstance AsInstance(Member member, Member? remoteStore = null)
    {
        member.Variables["SHOP_STARTUP_CART"] = member.MemberName;
        member.Variables["SHOP_SHUTDOWN_SECONDS"] = "60";
        return new ShopInstance(member, Program, Cancellation) { RemoteStore = remoteStore };
    }

    public static async Task Stop(Member member)
    {
        Assert.Equal(0, await member.Stop(Cancellation));
        Assert.DoesNotContain("may have lost state", member.Log, StringComparison.Ordinal);
    }

    public Task StartAll() => Task.WhenAll(Founders.Select(static shop => shop.Server.StartAgain(Cancellation)));

    public Task StopAll() => Task.WhenAll(Founders.Select(static shop => Stop(shop.Server)));

    public ShopInstance NewDiskless()
    {
        var process = NewNonMember();
        process.Variables["ConnectionStrings__granary"] = string.Join(',', group.Servers.Take(3).Select(static member => member.Address));
        return AsInstance(process, group.Servers[0]);
    }

    public Member NewJoiner()
    {
        if (group is not RaftGroup raft)
        {
            return ((PostgresGroup)group).PrepareJoiner();
        }

        // The group's own list includes the members that were removed.
        var joiner = raft.PrepareJoiner();
        var members = Founders.Select(static shop => shop.Server).Append(joiner);
        joiner.Flags.Add($"--initial-cluster={string.Join(',', members.Select(one => $"{one.MemberName}={raft.PeerUrlOf(one)}"))}");
        return joiner;
    }

    public Task Add(Member member, bool isLearner) => ChangeMembers(admin => admin.AddMemberAsync([group.PeerUrlOf(member)], isLearner));

    public Task Remove(Member member) => ChangeMembers(async admin =>
    {
        var members = await admin.ListMembersAsync();
        await admin.RemoveMemberAsync(members.Single(one => one.PeerUrls.Contains(group.PeerUrlOf(member))).Id);
    });

    public async ValueTask DisposeAsync()
    {
        TestContext.Current.TestOutputHelper?.WriteLine(group.Logs);
        foreach (var process in _nonMembers)
        {
            TestContext.Current.TestOutputHelper?.WriteLine($"== {process.Endpoint}\n{process.Log}");
            await process.DisposeAsync();
        }

        await group.DisposeAsync();
    }

    private Member NewNonMember()
    {
        var process = Member.NotStarted(Product.Granary);
        process.Flags.Add($"--name={process.MemberName}");
        process.Variables["Orleans__Endpoints__AdvertisedIPAddress"] = "127.0.0.1";
        process.Variables["Orleans__Endpoints__SiloPort"] = $"{LoopbackPorts.Take()}";
        process.Variables["Orleans__Endpoints__GatewayPort"] = "0";
        _nonMembers.Add(process);
        return process;
    }

    // As in etcd, a change is refused until the members have been connected for a while.
    private async Task ChangeMembers(Func<IGranaryAdministration, Task> change)
    {
        await using var client = new GranaryClient(Founders[0].Server.Address);
        await Eventually.Holds("the members change", TryChange, Generous, Cancellation);

        async Task<bool> TryChange()
        {
            try
            {
                await change(client.Administration);
                return true;
            }
            catch (GranaryException exception) when (exception.Message.Contains("unhealthy cluster", StringComparison.Ordinal))
            {
                return false;
            }
        }
    }
}
