namespace Granary.Cluster.Tests;

/// <summary>A peer URL means the same in every spelling.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Etcd)]
public sealed class UrlSpellingTests : GroupTest
{
    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task A_member_is_added_in_one_spelling_and_starts_with_another(ClusterEngine engine)
    {
        var group = await StartThree(engine);
        var (other, member) = (group.Servers[0], group.Servers[2]);
        var respelled = $"--peer-urls={member.PeerAddress.Replace("127.0.0.1", "[0:0:0:0:0:FFFF:7f00:1]", StringComparison.Ordinal)}";
        var duplicate = await Tool.Etcdctl(other, Cancellation, "member", "add", "twin", respelled);
        Assert.Contains("Peer URLs already exists", duplicate.All, StringComparison.Ordinal);

        await Etcdctl(other, "member", "remove", await IdOf(member));
        await member.Ended("its removal", Cancellation);
        await Etcdctl(other, "member", "add", member.MemberName, respelled);
        Directory.Delete(member.DataDirectory, recursive: true);
        member.Flags.Add("--initial-cluster-state=existing");
        await member.StartAgain(Cancellation);
        Assert.Equal(
            group.Servers.Select(static server => server.MemberName).Order(),
            (await MembersOf(other)).Select(static one => one.Name).Order());
    }
}
