using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Raft.Tests;

public sealed class ReadReplicasTests
{
    private readonly ClusterState _sixteen = new()
    {
        Members =
        {
            Enumerable.Range(1, 16).Select(i => new MemberRow
            {
                Id = (ulong)i, Name = $"r{i}", PeerUrls = { Url(i) }, IsLearner = true, IsReadReplica = true, DirectoryId = 1,
            }),
        },
    };

    [Fact]
    public void A_seventeenth_replica_is_refused() => Assert.Contains(
        "already has 16",
        Assert.Throws<EngineFailedException>(() => ReadReplicas.ChooseId(new() { Cluster = _sixteen }, Options("r17", 17))).Message);

    [Fact]
    public void A_replica_needs_its_flag_until_it_has_joined()
    {
        var identity = new Identity { IsReadReplica = true };
        var withoutFlag = Options("r1", 1) with { IsReadReplica = false };

        ReadReplicas.RequireFlag(identity, withoutFlag with { IsReadReplica = true }, isLogEmpty: true);
        ReadReplicas.RequireFlag(identity, withoutFlag, isLogEmpty: false);
        var refusal = Assert.Throws<EngineFailedException>(() => ReadReplicas.RequireFlag(identity, withoutFlag, isLogEmpty: true));

        Assert.Contains("start with --read-replica", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_replica_replaces_its_predecessor_even_at_the_limit()
    {
        ReadReplicas.Admit(_sixteen, 99, Options("r3", 3));

        Assert.Equal([3UL], _sixteen.Removed);
        Assert.Equal(16, _sixteen.Members.Count);
    }

    [Theory]
    [InlineData("other", true)]
    [InlineData("r3", false)]
    public void A_replica_replaces_neither_one_of_another_name_nor_a_promoted_one(string name, bool isLearner)
    {
        _sixteen.Members[2].IsLearner = isLearner;

        Assert.Throws<EngineFailedException>(() => ReadReplicas.Admit(_sixteen, 99, Options(name, 3)));
        Assert.Empty(_sixteen.Removed);
    }

    private static string Url(int port) => $"http://127.0.0.1:{port}";

    private static RaftEngineOptions Options(string name, int port) =>
        new() { Name = name, PeerUrls = [Url(port)], Directory = null!, InitialCluster = null!, Journal = null! };
}
