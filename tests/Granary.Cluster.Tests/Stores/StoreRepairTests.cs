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
}
