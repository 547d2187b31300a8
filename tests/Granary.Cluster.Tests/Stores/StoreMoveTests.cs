using Granary.Protos.Admin;
using Grpc.Core;

namespace Granary.Cluster.Tests.Stores;

/// <summary>Replicas move between members while their stores serve.</summary>
public sealed class StoreMoveTests : StoreTest
{
    [Fact, Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task Draining_the_leader_fails_no_call_and_closes_no_connection_at_the_members_that_stay()
    {
        await Found(4);
        var store = await Create("a");
        var hosts = HostsOf(store);
        var source = Stores.MemberNamed(store.Leader);
        var target = Members.Except(hosts).Single();
        var staying = hosts.Except([source]).Select(host => Stores.Connect("a", host)).ToList();
        await Write("a", target, "relayed", "value");
        using var watch = await OpenWatch.Start(staying[0], "key");
        var removal = await Tool.Etcdctl(target, Cancellation, "member", "remove", await IdOf(source));
        Assert.Contains($"granary store drain {source.MemberName}", removal.Error, StringComparison.Ordinal);

        await Admin.StoreDrainAsync(new() { Member = source.MemberName }, Call);
        var moved = Stores.AwaitReady("a", Cancellation);
        List<long> revisions = [];
        do
        {
            revisions.Add(await Put(staying[revisions.Count % 2], "key", $"{revisions.Count + 1}"));
        }
        while (!moved.IsCompleted);

        Assert.Equal([source], Members.Except(HostsOf(await moved)));
        Assert.Equal(revisions, await watch.RevisionsThrough(revisions[^1]));
        Assert.Equal($"{revisions.Count}", await Read("a", target, "key"));
        Assert.Equal("value", await Read("a", source, "relayed"));
        await Until("the source has deleted its replica", () => !Directory.Exists(DirectoryOf(store, source)));
        Assert.DoesNotMatch(" (fail|crit): ", Stores.Group.Logs);

        // A drained member founds a store only to pass it on.
        var create = new StoreCreateRequest { Name = "b", Settings = new() { Port = Stores.PortOf("b"), Replicas = 1 } };
        create.RootPassword = "secret";
        await new StoreAdmin.StoreAdminClient(source.Channel).StoreCreateAsync(create, Call);
        Assert.DoesNotContain(source, HostsOf(await Stores.AwaitReady("b", Cancellation)));
        var auth = new Protos.Auth.AuthClient(Stores.Connect("b", target));
        Assert.NotEmpty((await auth.AuthenticateAsync(new() { Name = "root", Password = "secret" }, Call)).Token);
        await Etcdctl(target, "member", "remove", await IdOf(source));
    }

    [Fact, Trait(Tier.Name, Tier.Full)]
    public async Task A_move_survives_a_kill_of_any_member_after_each_of_its_steps()
    {
        string[] steps = ["Opened log", "Receiving a snapshot", "Loaded the snapshot", "is now a voter", "serving", "closing", "removed"];
        var random = new Random(Seeds.Next());
        await Found(4);
        var store = await Create("a");
        foreach (var step in steps)
        {
            var source = HostsOf(store)[random.Next(3)];
            var target = Members.Except(HostsOf(store)).Single();
            await Write("a", source, step, step);
            var reached = WhenLogged($"store a: .*{step}");
            var moving = Move("a", source, target);
            Server[] victims = [.. new[] { await reached.WaitAsync(Generous, Cancellation), Members[random.Next(4)] }.Distinct()];
            await Task.WhenAll(victims.Select(static victim => victim.Kill(Cancellation)));
            await Stores.Group.StartAll(Cancellation);
            await moving;
            store = await Stores.AwaitReady("a", Cancellation);
            Assert.Equal([source], Members.Except(HostsOf(store)));
        }

        foreach (var member in Members)
        {
            Assert.Equal(steps, await Task.WhenAll(steps.Select(async step => await Read("a", member, step) ?? "")));
        }
    }

    [Fact, Trait(Tier.Name, Tier.Full)]
    public async Task A_replica_that_was_moved_back_counts_for_the_majority_of_its_deleted_store()
    {
        await Found(4);
        var store = await Create("a");
        var hosts = HostsOf(store);
        var target = Members.Except(hosts).Single();

        // A file in place of the replica's directory keeps the move from completing.
        Directory.CreateDirectory(Path.GetDirectoryName(DirectoryOf(store, target))!);
        await File.WriteAllTextAsync(DirectoryOf(store, target), "", Cancellation);
        await Move("a", hosts[0], target);
        await Move("a", target, hosts[0]);

        var cluster = new Protos.Cluster.ClusterClient(target.Channel);
        var removal = new MemberRemoveRequest { ID = (await StatusOf(hosts[1])).Header.MemberId };
        await Eventually.Holds("another host of the deleted store can be removed", TryRemove, Generous, Cancellation);

        async Task<bool> TryRemove()
        {
            await Stores.AwaitReady("a", Cancellation);
            await Admin.StoreDeleteAsync(new() { Name = "a" }, Call);
            try
            {
                await Retried(async () => await cluster.MemberRemoveAsync(removal, Call));
                return true;
            }
            catch (RpcException exception) when (exception.Status.Detail.Contains("deleted store", StringComparison.Ordinal))
            {
                await Admin.StoreUndeleteAsync(new() { Name = "a" }, Call);
                return false;
            }
        }
    }

    [Fact, Trait(Tier.Name, Tier.Full)]
    public async Task A_single_server_that_has_grown_hosts_stores_and_a_rebalance_spreads_them()
    {
        var group = NewGroup("--store-repair-delay=off");
        await group.Found(1, Cancellation);
        await AssertFails(Admin.StoreListAsync(new(), Call), StatusCode.FailedPrecondition, "--engine=raft");
        await group.Readmit(Stores.Prepare(group.PrepareJoiner()), Cancellation);
        string[] names = ["a", "b", "c"];
        Assert.All(await Task.WhenAll(names.Select(name => Create(name))), static store => Assert.Equal(2, store.Replicas.Count));

        var added = await Stores.AddHost(Cancellation);
        Assert.Equal(3, (await Admin.StoreRebalanceAsync(new() { DryRun = true }, Call)).Moves.Count);
        Assert.Equal(3, (await Admin.StoreRebalanceAsync(new(), Call)).Moves.Count);
        var stores = await Task.WhenAll(names.Select(AwaitPreferredLeader));
        Assert.Equal(3, stores.DistinctBy(static store => store.Leader).Count());

        // The default store loses its quorum, and the named stores keep theirs.
        await Members[0].Kill(Cancellation);
        foreach (var name in names)
        {
            Assert.Equal(2, await Put(Stores.Connect(name, added), "key", "value"));
        }
    }
}
