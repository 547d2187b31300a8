using Granary.Client;
using Member = Granary.TestSupport.Server;

namespace Granary.Application.Tests.Support;

/// <summary>Processes of the shop and of other members, and what an operator does with them.</summary>
internal sealed class ShopCluster(MemberGroup group) : IAsyncDisposable
{
    /// <summary>The shop of this build, unless the variable names another one.</summary>
    public static string Program { get; } = Environment.GetEnvironmentVariable("GRANARY_TEST_SHOP")
        ?? Path.GetFullPath(Path.Combine(AppContext.BaseDirectory.Replace("Application.Tests", "TestShop"), "Granary.TestShop"));

    public MemberGroup Group => group;

    public List<ShopInstance> Founders { get; } = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Creates three members without starting them.</summary>
    public static async Task<ShopCluster> Prepare(ClusterEngine engine)
    {
        var cluster = new ShopCluster(
            engine == ClusterEngine.Raft ? new RaftGroup(Product.Granary) : await PostgresGroup.Start(0, hasWires: false, Cancellation));
        var members = cluster.Group is RaftGroup raft ? raft.Prepare(3) : [cluster.NewJoiner(), cluster.NewJoiner(), cluster.NewJoiner()];
        cluster.Founders.AddRange(members.Select(AsShop));
        return cluster;
    }

    public static ShopInstance AsShop(Member member)
    {
        member.Variables["SHOP_STARTUP_CART"] = member.MemberName;
        member.Variables["SHOP_SHUTDOWN_SECONDS"] = "60";
        return new ShopInstance(member, Program, Cancellation);
    }

    public static async Task Stop(Member member)
    {
        Assert.Equal(0, await member.Stop(Cancellation));
        Assert.DoesNotContain("may have lost state", member.Log, StringComparison.Ordinal);
    }

    public Task StartAll() => Task.WhenAll(Founders.Select(static shop => shop.Server.StartAgain(Cancellation)));

    public Task StopAll() => Task.WhenAll(Founders.Select(static shop => Stop(shop.Server)));

    public Member NewJoiner()
    {
        if (group is not RaftGroup raft)
        {
            return ((PostgresGroup)group).PrepareJoiner();
        }

        // The group's own list includes the members that were removed.
        var joiner = raft.PrepareJoiner();
        var members = Founders.Select(static shop => shop.Server).Append(joiner);
        joiner.Flags.Add($"--initial-cluster={string.Join(',', members.Select(static one => $"{one.MemberName}={one.PeerAddress}"))}");
        return joiner;
    }

    public Task Add(Member member, bool isLearner) => ChangeMembers(admin => admin.AddMemberAsync([member.PeerAddress], isLearner));

    public Task Remove(Member member) => ChangeMembers(async admin =>
    {
        var members = await admin.ListMembersAsync();
        await admin.RemoveMemberAsync(members.Single(one => one.PeerUrls.Contains(member.PeerAddress)).Id);
    });

    public async ValueTask DisposeAsync()
    {
        TestContext.Current.TestOutputHelper?.WriteLine(group.Logs);
        await group.DisposeAsync();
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
