using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Raft.Tests;

/// <summary>What b does at its first start, with a, b and c in its list.</summary>
public sealed class FirstStartTests
{
    private static readonly TimeSpan Wait = TimeSpan.FromMinutes(5);
    private static readonly InitialCluster Listed = new([("a", [Url("a")]), ("b", [Url("b")]), ("c", [Url("c")])]);

    private RaftEngineOptions _options = new()
    {
        Name = "b",
        PeerUrls = [Url("b")],
        InitialCluster = Listed,
        InitialClusterWait = Wait,
        Directory = null!,
        Journal = null!,
    };

    [Fact]
    public void It_founds_when_all_others_have_no_data() =>
        Assert.Equal(new FirstStart.Found(Listed.StateOf(0)), Decide(Empty("a"), Empty("c")));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void It_waits_for_a_silent_member_even_if_another_has_founded(bool hasFounded)
    {
        var other = hasFounded ? With("c", new StateResult { Cluster = Listed.StateOf(0) }) : Empty("c");

        var reason = Assert.IsType<FirstStart.Wait>(Decide(Silent("a"), other)).Reason;

        Assert.Matches("a may have a store.*in 300 s; --initial-cluster-wait", reason);
    }

    [Fact]
    public void It_founds_with_a_warning_after_the_wait()
    {
        var step = new FirstStart(_options, Listed.StateOf(0)).Decide([Silent("a"), Empty("c")], Wait);

        Assert.Contains("no response from a", Assert.IsType<FirstStart.Found>(step).Warning);
    }

    [Fact]
    public void Without_a_limit_it_waits_for_a_silent_member_however_long()
    {
        _options = _options with { InitialClusterWait = TimeSpan.MaxValue };

        var step = new FirstStart(_options, Listed.StateOf(0)).Decide([Silent("a"), Empty("c")], TimeSpan.FromDays(10_000));

        Assert.Contains("Start those members too", Assert.IsType<FirstStart.Wait>(step).Reason);
    }

    [Fact]
    public void With_a_refusal_it_never_founds_but_still_joins()
    {
        _options = _options with { FoundingRefusal = "There is a backup.", InitialClusterWait = TimeSpan.Zero };

        Assert.Equal("There is a backup.", Assert.Throws<EngineFailedException>(() => Decide(Empty("a"), Empty("c"))).Message);
        Assert.StartsWith("There is a backup.", Assert.IsType<FirstStart.Wait>(Decide(Silent("a"), Empty("c"))).Reason);
        Assert.IsType<FirstStart.Join>(Decide(With("a", Grown()), Empty("c")));
    }

    [Fact]
    public void A_founder_with_restored_data_does_not_wait() =>
        Assert.IsType<FirstStart.Found>(new FirstStart(_options, Listed.StateOf(7)).Decide([Silent("a"), Silent("c")], TimeSpan.Zero));

    [Fact]
    public void A_late_founder_does_not_wait_once_the_cluster_has_a_leader() =>
        Assert.IsType<FirstStart.Found>(Decide(Silent("a"), With("c", new() { Cluster = Listed.StateOf(0), IsConfirmed = true })));

    [Fact]
    public void It_joins_the_store_of_a_member_that_lists_it_and_ignores_a_founder_without_data()
    {
        var grown = Grown();

        var step = Decide(With("a", grown), With("c", new StateResult { Cluster = Listed.StateOf(0) }));

        Assert.Equal(new FirstStart.Join(grown.Cluster, Listed.IdOf("b")), step);
    }

    [Theory]
    [InlineData(false, true, true)]
    [InlineData(true, false, true)]
    [InlineData(true, true, false)]
    public void It_never_founds_beside_a_store_that_it_cannot_join_yet(bool isListed, bool isConfirmed, bool isRegistered)
    {
        var state = new StateResult { Cluster = Grown().Cluster, IsConfirmed = isConfirmed, IsRegistered = isRegistered };
        state.ListedPeerUrls.Add(isListed ? [Url("b")] : []);

        Assert.IsType<FirstStart.Wait>(new FirstStart(_options, Listed.StateOf(0)).Decide([With("a", state), Empty("c")], 2 * Wait));
    }

    [Fact]
    public void Two_stores_are_refused_by_name() =>
        Assert.Matches($"a at {Url("a")} and c at {Url("c")}", Refusal(With("a", Grown()), With("c", Grown(clusterId: 2))));

    [Theory]
    [InlineData("b")]
    [InlineData("moved")]
    public void A_member_of_a_grown_cluster_that_has_lost_its_data_is_told_how_to_keep_the_store(string host)
    {
        var state = new StateResult { Cluster = Grown().Cluster };
        state.Cluster.Members.Add(new MemberRow { Id = 9, Name = "b", PeerUrls = { Url(host) }, DirectoryId = 9 });

        Assert.Matches("already been bootstrapped.*--force-new-cluster", Refusal(With("a", state), Empty("c")));
    }

    [Fact]
    public void A_removed_member_with_a_random_ID_does_not_return_by_being_listed()
    {
        var state = Grown();
        state.Cluster.Members.Add(new MemberRow { Id = 9, PeerUrls = { Url("b") }, DirectoryId = 9 });
        state.Cluster.RemoveMember(9);

        Assert.Matches("permanently removed.*etcdctl member add b", Refusal(With("a", state), Empty("c")));
    }

    [Fact]
    public void A_process_that_joins_an_existing_cluster_must_have_been_added()
    {
        _options = _options with { IsJoining = true };

        Assert.Contains("etcdctl member add b", Refusal(With("a", Grown()), Empty("c")));
    }

    private static string Url(string host) => $"http://{host}.test:2380";

    private static Discovery.Response Empty(string name) => new(name, Url(name));

    private static Discovery.Response Silent(string name) => Empty(name) with { Failure = "no response" };

    private static Discovery.Response With(string name, StateResult state) => Empty(name) with { State = state };

    // A former single server that lists the other two.
    private static StateResult Grown(ulong clusterId = 1) => new()
    {
        Cluster = new ClusterState
        {
            ClusterId = clusterId,
            Sequence = 2,
            HasOrigin = true,
            Members = { new MemberRow { Id = 1, Name = "a", PeerUrls = { Url("a") }, DirectoryId = 1 } },
        },
        IsConfirmed = true,
        IsRegistered = true,
        ListedPeerUrls = { Url("b"), Url("c") },
    };

    private FirstStart.Step Decide(params Discovery.Response[] responses) =>
        new FirstStart(_options, Listed.StateOf(0)).Decide(responses, TimeSpan.Zero);

    private string Refusal(params Discovery.Response[] responses) => Assert.Throws<EngineFailedException>(() => Decide(responses)).Message;
}
