using Granary.Nemesis.Tests.Histories;
using Grpc.Core;
using static Granary.Nemesis.Tests.Faults.Fault;
using static Granary.TestSupport.TcpProxy;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>Injects sets of overlapping faults into a cluster, and repairs the cluster after each set.</summary>
internal sealed class FaultInjector(Testbed testbed, OutageRecorder outages, Logins logins, Random random)
{
    /// <summary>The faults that overlap with no other: they strike all members, or their repair needs the others.</summary>
    public static readonly Fault[] Exclusive =
        [AllKilled, AllKilledAndWiped, AllPowerCut, FollowerRemoved, LeaderRemoved, FollowerWiped, ReplicaWiped, LeaderTakenForDead];

    private static readonly Fault[] OfFollowers =
    [
        FollowerKilled, FollowerPaused, FollowerUnreachable, FollowerRemoved, FollowerWiped, FollowerDiskFull, FollowerIsolated,
        ReplicaWiped, FollowerFrozen, FollowerClockStepped, FollowerPowerCut,
    ];

    private static readonly Fault[] Partitions =
        [LeaderIsolated, FollowerIsolated, WitnessIsolated, LinkDown, LeaderFrozen, FollowerFrozen];

    // Longer than an election.
    private static readonly TimeSpan Failover = TimeSpan.FromSeconds(2.5);

    // Overlapping faults interleave only where they wait, so the state of this class and of the servers needs no lock.
    private readonly TaskFactory _turns = new(new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);
    private readonly Dictionary<Fault, int> _counts = [];
    private readonly Dictionary<Server, Fault> _inProgress = [];
    private int _overlaps;

    /// <summary>How often each fault was injected.</summary>
    public string Counts => $"{_counts.Values.Sum()} faults, {_overlaps} of them during another: " +
        string.Join(", ", _counts.OrderBy(static pair => pair.Key).Select(static pair => $"{pair.Key} {pair.Value}"));

    private MemberGroup Group => testbed.Group;

    private PostgresGroup Postgres => (PostgresGroup)Group;

    public int CountOf(Fault fault) => _counts.GetValueOrDefault(fault);

    /// <summary>Injects faults in quick succession, each at another member, and returns when all members run again.</summary>
    /// <returns>The faults that missed: they found no victim, or the cluster refused the request.</returns>
    public async Task<Fault[]> Strike(Fault[] faults, CancellationToken cancellationToken)
    {
        await Group.Mend(cancellationToken);
        var leader = await Group.AwaitLeader(Generous, cancellationToken);
        var struck = await Task.WhenAll(faults.Select((fault, index) => _turns.StartNew(() => Start(fault, index)).Unwrap()));
        await Group.Mend(cancellationToken);
        return [.. faults.Where((_, index) => !struck[index])];

        async Task<bool> Start(Fault fault, int index)
        {
            await Task.Delay(random.Next(index * 300), cancellationToken);
            if (VictimOf(fault, index == 0 ? leader : outages.LastElected ?? leader) is not { } victim)
            {
                return false;
            }

            var overlaps = _inProgress.Count > 0 || Group.Servers.Any(static server => !server.IsRunning);
            outages.Strikes(fault, victim);
            _inProgress.Add(victim, fault);
            var hasStruck = await Inject(fault, victim, cancellationToken);
            _inProgress.Remove(victim);
            _counts[fault] = CountOf(fault) + (hasStruck ? 1 : 0);
            _overlaps += hasStruck && overlaps ? 1 : 0;
            return hasStruck;
        }
    }

    // If the leader already has a fault, another one for the leader strikes a possible successor.
    private Server? VictimOf(Fault fault, Server leader)
    {
        // The proxies support one partition at a time.
        if (Partitions.Contains(fault) && _inProgress.Values.Any(Partitions.Contains))
        {
            return null;
        }

        return (fault is WitnessKilled or WitnessIsolated ? [testbed.Witness!] : testbed.FullMembers)
            .Where(server => server.IsRunning && !_inProgress.ContainsKey(server))
            .MinBy(server => (server == leader == OfFollowers.Contains(fault), random.Next()));
    }

    private async Task<bool> Inject(Fault fault, Server victim, CancellationToken cancellationToken)
    {
        var others = Group.Servers.Where(server => server != victim).ToList();
        var other = others.Where(server => server != testbed.Witness).MinBy(_ => random.Next())!;
        switch (fault)
        {
            case LeaderKilled or WitnessKilled:
                await Kill([victim], cancellationToken);
                await While(cancellationToken);
                break;
            case FollowerKilled or AllKilled:
                await Kill(fault == AllKilled ? Group.Servers : [victim], cancellationToken);
                break;
            case LeaderPowerCut or FollowerPowerCut or AllPowerCut:
                var victims = fault == AllPowerCut ? Group.Servers : [victim];
                await Kill(victims, cancellationToken);
                await Task.WhenAll(victims.Select(server => testbed.DiskOf(server).CutPower()));
                break;
            case FollowerWiped or ReplicaWiped:
                await Kill([victim], cancellationToken);
                Directory.Delete(Path.Combine(victim.DataDirectory, fault == ReplicaWiped ? "store" : ""), recursive: true);
                break;
            case AllKilledAndWiped:
                await Kill(Group.Servers, cancellationToken);
                Group.Servers.OrderBy(_ => random.Next()).Skip(1).ToList()
                    .ForEach(static server => Directory.Delete(server.DataDirectory, recursive: true));
                break;
            case LeaderStopped:
                outages.GoesDown(victim);
                var wasRunning = Signals.TrySend(victim.ProcessId, Signals.Terminate);
                await victim.Ended("SIGTERM", cancellationToken);
                return wasRunning;
            case LeaderPaused or FollowerPaused:
                Signals.TrySend(victim.ProcessId, Signals.StandStill);
                await outages.During(OutageKind.CutOff, [victim], () => While(cancellationToken));
                return Signals.TrySend(victim.ProcessId, Signals.Continue);
            case LeaderFrozen or FollowerFrozen:
                return await Freeze(victim, others, cancellationToken);
            case LeaderClockStepped or FollowerClockStepped:
                var direction = random.Next(2) == 0 ? 1 : -1;
                testbed.ClockOf(victim).Step(direction * TimeSpan.FromSeconds(8 << random.Next(15)));
                await While(cancellationToken);
                testbed.ClockOf(victim).Step(-direction * TimeSpan.FromSeconds(8 << random.Next(15)));
                break;
            case LeaderCutOff or LeaderUnheard or AnswersCut or LeaderTrickling or LeaderHalfClosed:
                await Disturb(Postgres.WireOf(victim), fault, [victim], cancellationToken);
                break;
            case LeaderUnreachable or LeaderDeaf or LeaderSlow or FollowerUnreachable:
                await Disturb(Group.PeerWireOf(victim), fault, fault == FollowerUnreachable ? [victim] : others, cancellationToken);
                break;
            case ConnectionsReset:
                await ResetConnections(cancellationToken);
                break;
            case ConnectionsHalfOpen:
                return await HalfOpen(other, victim, cancellationToken);
            case LeaderIsolated or FollowerIsolated or WitnessIsolated or LinkDown:
                Group.Partition(victim, fault == LinkDown ? [other] : others);
                await outages.During(OutageKind.CutOff, [fault == LinkDown ? other : victim], () => While(cancellationToken));
                Group.Heal();
                break;
            case LeaderRemoved or FollowerRemoved:
                return await Remove(other, victim, cancellationToken);
            case LeadershipMoved:
                return await Move(victim, other, cancellationToken);
            case LeaderTakenForDead:
                outages.GoesDown(victim);
                await Postgres.Database.TakeForDead(victim, cancellationToken);
                await victim.Ended("the others took it for dead", cancellationToken);
                break;
            case LeaderDiskFull or FollowerDiskFull:
                await outages.During(OutageKind.DiskFull, [victim], () => FillDisk(Group.DiskOf(victim), cancellationToken));
                break;
            case DatabaseKilled:
                await outages.During(OutageKind.CutOff, Group.Servers, async () =>
                {
                    await Postgres.Database.Kill(cancellationToken);
                    await While(cancellationToken);
                    await Postgres.Database.StartAgain(cancellationToken);
                });
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(fault));
        }

        return true;
    }

    private Task Kill(IReadOnlyList<Server> servers, CancellationToken cancellationToken)
    {
        servers.ToList().ForEach(outages.GoesDown);
        return Task.WhenAll(servers.Select(server => server.Kill(cancellationToken)));
    }

    // The member serves the calls that have waited for it before it can hear of a new leader.
    private async Task<bool> Freeze(Server victim, List<Server> others, CancellationToken cancellationToken)
    {
        var (database, hasFrozen) = ((Group as PostgresGroup)?.WireOf(victim), false);
        await outages.During(OutageKind.CutOff, [victim], async () =>
        {
            hasFrozen = await testbed.ClockOf(victim).Freeze(Disconnect, cancellationToken);
            await Task.Delay(Failover / 8, cancellationToken);
        });
        database?.EndSilence();
        Group.Heal();
        return hasFrozen;

        Task Disconnect()
        {
            Group.Partition(victim, others);
            database?.Set(Wire.Silent);
            return Task.Delay(Failover, cancellationToken);
        }
    }

    private async Task Disturb(TcpProxy wire, Fault fault, List<Server> cutOff, CancellationToken cancellationToken)
    {
        wire.Set(fault switch
        {
            LeaderUnheard or LeaderDeaf => Wire.Silent,
            LeaderTrickling or LeaderSlow => Wire.Trickling,
            AnswersCut => Wire.CutAtAnswer,
            LeaderHalfClosed => Wire.HalfClosed,
            _ => Wire.Cut,
        });
        await outages.During(OutageKind.CutOff, cutOff, () => While(cancellationToken));

        // Data that the proxy dropped is not retransmitted, so its connections must be closed.
        wire.Set(Wire.Cut);
        wire.Set(Wire.Whole);
    }

    // This is no outage: every member can connect again immediately.
    private async Task ResetConnections(CancellationToken cancellationToken)
    {
        var wires = Group.Servers.Select(Group.PeerWireOf).Concat(Group is PostgresGroup ? Group.Servers.Select(Postgres.WireOf) : []);
        for (var reset = 0; reset < Tier.Count(quick: 2, full: 6); reset++)
        {
            wires.Where(_ => reset == 0 || random.Next(2) == 0).ToList().ForEach(static wire => wire.CloseOpenConnections());
            await Task.Delay(random.Next(400), cancellationToken);
        }
    }

    // This is no outage either: the responses that are lost must be rebuilt or requested again.
    private async Task<bool> HalfOpen(Server reset, Server silent, CancellationToken cancellationToken)
    {
        if (!reset.IsRunning)
        {
            return false;
        }

        Group.HalfOpen(reset, silent);
        await While(cancellationToken);
        Group.PeerWireOf(reset).CloseHalfOpen();
        Group.PeerWireOf(silent).CloseHalfOpen();
        return true;
    }

    private async Task FillDisk(SmallDisk disk, CancellationToken cancellationToken)
    {
        // Fills the disk completely, or into the reserve for deletions.
        disk.Fill(random.Next(2) == 0 ? 0 : random.Next(128) << 20);
        await While(cancellationToken);
        disk.Free();
    }

    private async Task<bool> Move(Server leader, Server follower, CancellationToken cancellationToken)
    {
        try
        {
            await new Maintenance.MaintenanceClient(leader.Channel).MoveLeaderAsync(
                new MoveLeaderRequest { TargetID = await Id(leader, follower, cancellationToken) }, logins.Of(Logins.Root), cancellationToken: cancellationToken);
            return true;
        }
        catch (RpcException) when (!cancellationToken.IsCancellationRequested)
        {
            // The server is no longer the leader, the target was unavailable, or the server does not know the token.
            return false;
        }
    }

    private async Task<bool> Remove(Server server, Server member, CancellationToken cancellationToken)
    {
        outages.GoesDown(member);
        try
        {
            await logins.Renew(server.Channel, Logins.Root, logins.Of(Logins.Root));
            await new Protos.Cluster.ClusterClient(server.Channel).MemberRemoveAsync(
                new MemberRemoveRequest { ID = await Id(server, member, cancellationToken) }, logins.Of(Logins.Root), cancellationToken: cancellationToken);
        }
        catch (RpcException exception) when (!cancellationToken.IsCancellationRequested)
        {
            TestContext.Current.TestOutputHelper!.WriteLine($"The removal failed: {exception.Status.Detail}");

            // It is unknown whether the member was removed. Its restart finds out, and ends the outage.
            await member.Kill(cancellationToken);
            return false;
        }

        await member.Ended("it was removed", cancellationToken);
        return true;
    }

    private async Task<ulong> Id(Server server, Server member, CancellationToken cancellationToken) =>
        (await new Protos.Cluster.ClusterClient(server.Channel).MemberListAsync(new MemberListRequest(), logins.Of(Logins.Root), cancellationToken: cancellationToken)).Members
            .SingleOrDefault(one => one.Name == member.MemberName)?.ID ?? throw new RpcException(new Status(StatusCode.NotFound, "removed before, without an answer"));

    // The duration of a fault, which may be shorter or longer than a lease.
    private Task While(CancellationToken cancellationToken) =>
        Task.Delay(random.Next(random.Next(2) == 0 ? 800 : Tier.Count(quick: 3000, full: 4000)), cancellationToken);
}
