using Granary.Nemesis.Tests.Histories;
using static Granary.Nemesis.Tests.Faults.Fault;
using static Granary.TestSupport.TcpProxy;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>The faults of the connections between members, and to the database. A method returns false if its fault has missed.</summary>
internal sealed class NetworkFaults(Testbed testbed, OutageRecorder outages, Random random)
{
    private MemberGroup Group => testbed.Group;

    public Task DisturbDatabaseConnections(Fault fault, Server victim, Func<Task> lasting) =>
        Disturb(((PostgresGroup)Group).WireOf(victim), fault, [victim], lasting);

    public Task DisturbPeerConnections(Fault fault, Server victim, Func<Task> lasting)
    {
        // One store's follower is another's leader.
        List<Server> cutOff = testbed.Stores is not null ? [.. Group.Servers]
            : fault == FollowerUnreachable ? [victim]
            : OthersThan(victim);
        return Disturb(Group.PeerWireOf(victim), fault, cutOff, lasting);
    }

    public async Task Isolate(Server victim, Func<Task> lasting)
    {
        var heal = Group.Partition(victim, OthersThan(victim));
        await outages.During(OutageKind.CutOff, [victim], lasting, OutageCause.Isolation);
        heal();
    }

    /// <summary>Either member may be cut off from the leader, but the cluster loses only one of them.</summary>
    public async Task<bool> CutLink(Server victim, Server other, Func<Task> lasting)
    {
        if (!other.IsRunning)
        {
            return false;
        }

        var heal = Group.Partition(victim, [other]);
        await outages.During(OutageKind.CutOff, [other], () => outages.During(OutageKind.Degraded, [victim], lasting));
        heal();
        return true;
    }

    /// <summary>This is no outage: every member can connect again immediately.</summary>
    public async Task ResetConnections(Func<Task> lasting, CancellationToken cancellationToken)
    {
        var wires = Group.Servers.Select(Group.PeerWireOf).ToList();
        wires.AddRange(Group is PostgresGroup postgres ? Group.Servers.Select(postgres.WireOf) : []);
        wires.ForEach(static wire => wire.CloseOpenConnections());
        for (var end = lasting(); !end.IsCompleted;)
        {
            await Task.Delay(random.Next(1000), cancellationToken);
            wires.Where(_ => random.Next(2) == 0).ToList().ForEach(static wire => wire.CloseOpenConnections());
        }
    }

    /// <summary>This is no outage either: the responses that are lost must be rebuilt or requested again.</summary>
    public async Task<bool> LeaveHalfOpen(Server reset, Server silent, Func<Task> lasting)
    {
        if (!reset.IsRunning)
        {
            return false;
        }

        await outages.During(OutageKind.PeersReset, [reset, silent], () =>
        {
            Group.HalfOpen(reset, silent);
            return lasting();
        });
        Group.PeerWireOf(reset).CloseHalfOpen();
        Group.PeerWireOf(silent).CloseHalfOpen();
        return true;
    }

    private List<Server> OthersThan(Server victim) => [.. Group.Servers.Where(server => server != victim)];

    private async Task Disturb(TcpProxy wire, Fault fault, List<Server> cutOff, Func<Task> lasting)
    {
        wire.Set(fault switch
        {
            LeaderUnheard or LeaderDeaf => Wire.Silent,
            LeaderTrickling or LeaderSlow => Wire.Trickling,
            AnswersCut => Wire.CutAtAnswer,
            LeaderHalfClosed => Wire.HalfClosed,
            _ => Wire.Cut,
        });
        await outages.During(OutageKind.CutOff, cutOff, lasting);

        // Data that the proxy dropped is not retransmitted, so its connections must be closed.
        wire.Set(Wire.Cut);
        wire.Set(Wire.Whole);
    }
}
