using Granary.Protos.Admin;

namespace Granary.Cluster.Tests.Stores;

/// <summary>The cluster replaces lost replicas without a command.</summary>
public sealed class StoreRepairTests : StoreTest
{
    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task A_lost_member_is_replaced_within_its_zone_and_the_stores_then_survive_the_loss_of_a_zone()
    {
        NewGroup("--store-repair-delay=3s");
        await Stores.FoundInZones(Cancellation);
        var lost = Members[3];
        Server[] lostZone = [Members[1], Members[4]];
        var writers = new Dictionary<string, StoreWriter>();
        foreach (var name in Enumerable.Range(0, Tier.Count(quick: 2, full: 30)).Select(static number => $"s{number}"))
        {
            var staying = HostsOf(await Create(name)).Single(host => Stores.ZoneOf(host) == Stores.ZoneOf(Members[2]));
            writers[name] = new StoreWriter(Stores.Connect(name, staying), pause: TimeSpan.FromMilliseconds(100));
        }

        await lost.Kill(Cancellation);
        foreach (var name in writers.Keys)
        {
            var hosts = HostsOf(await Stores.Await(name, static store => store.State == StoreStatus.Types.State.Ready, Cancellation));
            Assert.Equal(["zone-0", "zone-1", "zone-2"], hosts.Select(Stores.ZoneOf).Order());
        }

        var decision = $"repair puts a replica on {Members[0].MemberName}, because {lost.MemberName} has been down for 3s";
        Assert.Contains(decision, Stores.Group.Logs, StringComparison.Ordinal);

        var stopped = WhenLogged("repair has stopped, because 2 of 5 members are down");
        await Task.WhenAll(lostZone.Select(static member => member.Kill(Cancellation)));
        await stopped.WaitAsync(Generous, Cancellation);
        foreach (var (name, writer) in writers)
        {
            // Each put has the next revision, so none is lost or was applied twice.
            await writer.AwaitProgress();
            Assert.Equal(await writer.Stop() + 2, await Write(name, Members[0], "last", ""));
        }

        await lost.StartAgain(Cancellation);
        await Until("it has deleted its replicas", () => Directory.GetDirectories(Path.Combine(lost.DataDirectory, "stores")) is []);
    }

    [Fact, Trait(Tier.Name, Tier.Full)]
    public async Task The_loss_of_the_target_at_any_step_costs_no_quorum_and_repair_takes_the_next_member()
    {
        await Found(1, "--store-repair-delay=2s");
        await Stores.AddHost(Cancellation);
        var lost = await Stores.AddHost(Cancellation);
        await Create("a", static request => request.RootPassword = "secret");
        var auth = new Protos.Auth.AuthClient(Stores.Connect("a", Members[0]));
        var login = await auth.AuthenticateAsync(new() { Name = "root", Password = "secret" }, Call);
        await auth.AuthDisableAsync(new(), Call.WithHeaders([new("token", login.Token)]));
        await lost.Kill(Cancellation);

        // Each target is frozen by the thread that reads the log, so it takes at most a few more steps.
        foreach (var step in (string[])["Loading the snapshot", "has no vote until", "is now a voter"])
        {
            var target = Stores.Prepare(Stores.Group.PrepareReadReplica());
            var reached = WhenLogged($"store a: .*{step}", () => Signals.Send(target.ProcessId, Signals.StandStill));
            var starting = target.StartAgain(Cancellation);
            await reached.WaitAsync(Extended, Cancellation);
            await target.Kill(Cancellation);
            await Record.ExceptionAsync(() => starting);
            await Write("a", Members[0], step, step);
        }

        var last = await Stores.AddHost(Cancellation);
        Assert.Contains(last, HostsOf(await Stores.Await("a", static one => one.State == StoreStatus.Types.State.Ready, Cancellation)));
    }

    [Fact, Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Etcd)]
    public async Task A_promoted_learner_takes_the_vote_of_a_failed_voter_until_that_returns()
    {
        var first = await Found(3);
        var learner = Stores.Prepare(Stores.Group.PrepareJoiner());
        await Etcdctl(first, "member", "add", learner.MemberName, "--learner", $"--peer-urls={Stores.Group.PeerUrlOf(learner)}");
        await learner.StartAgain(Cancellation);
        await MakeLeader(Stores.Group, first);
        await Members[2].Kill(Cancellation);
        await Etcdctl(first, "member", "promote", await IdOf(learner));
        await learner.Kill(Cancellation);
        await Write(first, "two of four");

        // The member that returns takes the vote of the failed learner.
        await Members[2].StartAgain(Cancellation);
        await Members[1].Kill(Cancellation);
        await Write(Members[2], "two others of four");
    }
}
