using Granary.TestSupport;

namespace Granary.Server.Tests.Commands;

/// <summary>The commands that change which members have a store's replicas.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Etcd)]
public sealed class StoreMoveCommandTests : StoreCommandTest
{
    [Fact]
    public async Task A_blocked_move_shows_the_cause_and_outlasts_the_kill_of_the_member_that_it_polls()
    {
        await Cluster.Found(3, Cancellation);
        var source = await Cluster.AddHost(Cancellation);
        var target = Cluster.Group.Servers[1].MemberName;
        var store = await Cluster.Create("a", Cancellation, static request => request.Settings.Replicas = 1);
        await Etcdctl("a", "put k moved");
        Expect(0, "is complete", await Store($"move a --from {store.Leader} --to {source.MemberName}"));

        // The target cannot create its directory.
        var obstacle = Path.Combine(Cluster.MemberNamed(target).DataDirectory, "stores");
        await File.WriteAllTextAsync(obstacle, "", Cancellation);
        var move = $"move a --from {source.MemberName} --to {target}";
        Expect(1, $"a: the replica on {target} has failed", await Store(move, "--blocked-timeout=1s"));
        await source.Kill(Cancellation);
        File.Delete(obstacle);
        var moving = Tool.StartGranary(["store", .. move.Split(' '), Endpoints]);
        try
        {
            var progress = await moving.StandardError.ReadLineAsync(Cancellation);
            Assert.Contains($"{source.MemberName} is not open: the member does not respond", progress, StringComparison.Ordinal);
            await First.Kill(Cancellation);
            await source.StartAgain(Cancellation);
            await moving.WaitForExitAsync(Cancellation).WaitAsync(Extended, Cancellation);
        }
        finally
        {
            moving.Kill();
        }

        Expect(0, $"skipping {First.Address}", await Tool.End(moving, Cancellation));
        Assert.Equal(target, Assert.Single((await StatusOf("a")).Replicas).Member);
        Expect(0, "moved", await Etcdctl("a", "get k"));
        Expect(0, "No new move", await Store(move));
    }

    [Fact]
    public async Task A_store_is_drained_rebalanced_and_recovered()
    {
        await Cluster.Found(1, Cancellation);
        var host = await Cluster.AddHost(Cancellation);

        // Repair would add the missing replica before the command does.
        var third = await Cluster.AddHost(Cancellation, "--store-repair-delay=off");
        Expect(0, "3 of 3", await Create("a"));
        await Etcdctl("a", "put k kept");

        Expect(1, "pass --reduce", await Store($"drain {host.MemberName}"));
        Expect(0, "can be removed", await Store($"drain {host.MemberName} --reduce"));
        Expect(0, "up, drained", await Store("list"));
        Expect(0, "can get replicas again", await Store($"drain {host.MemberName} --undo"));
        Expect(0, $"a: add a replica on {host.MemberName}", await Store("rebalance --dry-run"));
        Assert.Equal(2, (await StatusOf("a")).Replicas.Count);
        Expect(0, $"a: add a replica on {host.MemberName}", await Store("rebalance"));
        Assert.Equal(3, (await StatusOf("a")).Replicas.Count);

        var recover = $"recover a --from {First.MemberName}";
        Expect(1, "has a quorum", await Store(recover, "--yes"));
        await host.Kill(Cancellation);
        await third.Kill(Cancellation);
        await Cluster.Await("a", static status => status.Leader.Length == 0, Cancellation);
        Expect(1, $"`granary store {recover}`", await Store($"drain {host.MemberName} --reduce"));
        Expect(2, "pass --yes", await Store(recover));
        Expect(0, "at revision 1002", await Store(recover, "--yes", "--bump-revision=1000", "--mark-compacted"));
        Expect(0, "kept", await Etcdctl("a", "put k new --prev-kv"));
    }
}
