using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Raft.Tests;

public sealed class ClusterVersionTests
{
    [Theory]
    [InlineData(3, 3)]
    [InlineData(2, 3, 0, 0)]
    [InlineData(2, 3, 2, 0)]
    [InlineData(3, 3, 3, 0)]
    public void Only_a_majority_of_the_founders_raises_the_version_beyond_that_of_every_release(int expected, params int[] supported)
    {
        var state = new ClusterState { Version = 1, Members = { supported.Select(version => new MemberRow { MaxVersion = version }) } };
        state.RaiseVersion();
        Assert.Equal(expected, state.Version);
    }

    [Theory]
    [InlineData(2, 2, 2, 2, 2)]
    [InlineData(2, 2, 3, 3, 2)]
    [InlineData(2, 2, 2, 2, 0)]
    [InlineData(3, 3, 3, 3, 3)]
    [InlineData(5, 1, 0, 0, 0)]
    [InlineData(3, 2, 3, 0, 0)]
    public void A_member_holds_the_version_of_an_existing_cluster_but_not_of_a_new_one(int expected, int current, params int[] published)
    {
        var members = published.Select(version => new MemberRow { MaxVersion = version });
        Assert.Equal(expected, new ClusterState { Version = current, Members = { members } }.HeldVersion());
    }
}
