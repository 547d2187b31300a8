using Granary.Client;
using Granary.Nemesis.Tests.Load;

namespace Granary.Nemesis.Tests;

/// <summary>One bad member costs a user of Granary.Client one short pause, with a list of endpoints and behind a balancer.</summary>
[Needs(Need.Linux)]
[Collection(AloneInProcess.Name)]
public sealed class ClientLibraryTests
{
    private readonly LibraryUser.Shared _shared = new();

    private enum Damage
    {
        Killed,
        Frozen,
        Isolated,
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public Task Calls_resume_while_a_member_is_bad() =>
        Run(TimeSpan.FromSeconds(3), [(Damage.Isolated, false), (Damage.Frozen, false), (Damage.Killed, true)]);

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task Locks_outlast_every_fault_of_one_member() => Run(
        GranaryCoordination.DefaultTimeToLive + TimeSpan.FromSeconds(2),
        Enum.GetValues<Damage>().SelectMany(static damage => new[] { (damage, false), (damage, true) }));

    private async Task Run(TimeSpan duration, IEnumerable<(Damage Damage, bool HitsLeader)> faults)
    {
        await using var group = new RaftGroup(Product.Granary) { HasWires = true };
        await group.Found(3, Cancellation);
        foreach (var (damage, hitsLeader) in faults)
        {
            await group.Mend(Cancellation);
            foreach (var server in group.Servers)
            {
                await using var client = new GranaryClient(server.Address);
                await client.FollowAsync("ready", Cancellation).FirstAsync(Cancellation);
            }

            var leader = await group.AwaitLeader(Generous, Cancellation);
            var victim = hitsLeader ? leader : group.Servers.First(server => server != leader);
            await RunFault($"{damage} {(hitsLeader ? "leader" : "follower")}", group, victim, damage, duration);
        }

        Assert.True(_shared.Violations.IsEmpty, string.Join('\n', _shared.Violations));
    }

    private async Task RunFault(string name, RaftGroup group, Server victim, Damage damage, TimeSpan duration)
    {
        // The balancer's first connection leads to the victim.
        var others = group.Servers.Where(server => server != victim).ToList();
        await using var balancer = TcpProxy.Balancing([victim, .. others]);
        await using var healthy = new GranaryClient(others[0].Address);
        string[] addresses = [.. group.Servers.Select(static server => server.Address)];
        await using var listed = new LibraryUser($"{name}, list", new GranaryClient(addresses), _shared);
        await using var balanced = new LibraryUser($"{name}, balancer", new GranaryClient($"http://{balancer.Endpoint}"), _shared);
        await Task.WhenAll(listed.Start(Cancellation), balanced.Start(Cancellation));

        var heal = await Inflict(damage, group, victim, others);
        try
        {
            await Task.Delay(duration, Cancellation);
            await Task.WhenAll(listed.Check(healthy, Cancellation), balanced.Check(healthy, Cancellation));
            TestContext.Current.TestOutputHelper!.WriteLine($"{name}: list {listed.LongestPause}, balancer {balanced.LongestPause}");
        }
        finally
        {
            heal?.Invoke();
        }
    }

    private static async Task<Action?> Inflict(Damage damage, RaftGroup group, Server victim, List<Server> others)
    {
        switch (damage)
        {
            case Damage.Isolated:
                return group.Partition(victim, others);
            case Damage.Frozen:
                Signals.Send(victim.ProcessId, Signals.StandStill);
                return () => Signals.Send(victim.ProcessId, Signals.Continue);
            default:
                await victim.Kill(Cancellation);
                return null;
        }
    }
}
