using Granary.Protos;

namespace Granary.Cluster.Tests.Stores;

/// <summary>Leaderships return to their preferred members after faults.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class StoreLeaderTests : StoreTest
{
    [Fact]
    public async Task A_leadership_returns_after_a_pause_but_not_after_a_transfer_by_an_operator()
    {
        var (paused, moved) = await CreateTwoStores();
        var target = Members.Except([paused, moved]).Single();
        await MoveLeader("b", moved, target);

        await PauseUntilDeposed(paused, "a");
        await AwaitPreferredLeader("a");

        // The transfer came before the pause, so it would have been undone first.
        Assert.Equal(target.MemberName, (await Stores.AwaitReady("b", Cancellation)).Leader);
    }

    [Fact]
    [Needs(Need.Strace)]
    public async Task A_leadership_returns_after_a_slow_disk_but_not_during_it()
    {
        var (paused, slow) = await CreateTwoStores();
        var client = Stores.Connect("b", slow);
        await using (await SlowFlushes.Begin(slow, TimeSpan.FromMilliseconds(400), Cancellation, SlowFlushes.JournalThread))
        {
            var successor = WhenLogged("store b: This member is the leader");
            await WriteUntil(successor);
            if (await successor == paused)
            {
                await Write("b", paused, "key", "value");
                await MoveLeader("b", paused, Members.Except([paused, slow]).Single());
            }

            // The other store's return shows that this one's backoff has ended.
            var transferred = WhenLogged("store b: Transferring");
            await PauseUntilDeposed(paused, "a");
            await AwaitPreferredLeader("a");
            Assert.False(transferred.IsCompleted, Stores.Group.Logs);
        }

        await WriteUntil(AwaitPreferredLeader("b"));

        async Task WriteUntil(Task done)
        {
            await Eventually.Holds(
                "the leader changes", async () => await Put(client, "k", "") > 0 && done.IsCompleted, Extended, Cancellation);
            await done;
        }
    }

    // Returns the leaders of the stores a and b.
    private async Task<(Server, Server)> CreateTwoStores()
    {
        await Found(3);
        await Create("a");
        await Create("b");
        var stores = await Task.WhenAll(AwaitPreferredLeader("a"), AwaitPreferredLeader("b"));
        return (Stores.MemberNamed(stores[0].Leader), Stores.MemberNamed(stores[1].Leader));
    }

    private async Task MoveLeader(string store, Server from, Server to) =>
        await new Maintenance.MaintenanceClient(Stores.Connect(store, from))
            .MoveLeaderAsync(new() { TargetID = await ReplicaId(store, to) }, Call);

    private async Task PauseUntilDeposed(Server leader, string store)
    {
        Signals.Send(leader.ProcessId, Signals.StandStill);
        await Write(store, AnyBut(Stores.Group, leader), "key", "value");
        Signals.Send(leader.ProcessId, Signals.Continue);
        Assert.Equal("value", await Read(store, leader, "key"));
    }
}
