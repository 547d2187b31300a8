using Granary.Nemesis.Tests.Histories;
using Granary.Nemesis.Tests.Load;
using Granary.Nemesis.Tests.Scenarios;
using static Granary.Nemesis.Tests.Faults.Fault;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>Injects sets of overlapping faults into a cluster, and repairs the cluster after each set.</summary>
internal sealed class FaultInjector(Testbed testbed, OutageRecorder outages, Workload[] workloads, Journal journal, Random random)
{
    // Overlapping faults interleave only where they wait, so the state of the faults and of the servers needs no lock.
    private readonly TaskFactory _turns = new(new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler);
    private readonly HashSet<Server> _victims = [];
    private readonly ProcessFaults _processes = new(testbed, outages, journal, random);
    private readonly NetworkFaults _network = new(testbed, outages, random);
    private readonly DiskFaults _disks = new(testbed, outages, random);
    private readonly OperatorActions _operator = new(outages, Array.Find(workloads, static one => one.Store is null), journal);

    // The store whose leader and followers the current step strikes.
    private Workload _focus = workloads[0];

    /// <summary>Null unless there are named stores.</summary>
    public StoreMoves? Moves { get; } = testbed.Stores is null ? null : new(testbed, outages, journal, random);

    /// <summary>The number of faults that were injected.</summary>
    public int Count { get; private set; }

    /// <summary>How many of them started during another.</summary>
    public int Overlaps { get; private set; }

    private MemberGroup Group => testbed.Group;

    private IReadOnlyList<Server> PossibleLeaders => Moves?.HostsOf(_focus.Store!) ?? testbed.FullVoters;

    /// <summary>Injects faults in quick succession, each at another member, and returns when all members run again.</summary>
    /// <remarks>A fault misses, and is not counted, if it finds no victim or the cluster refuses its request.</remarks>
    public async Task Strike(PlannedFault[] faults, CancellationToken cancellationToken)
    {
        await Repair(cancellationToken);
        var leader = await Group.AwaitLeader(Bounds.Convergence, cancellationToken);
        if (Moves is not null)
        {
            _focus = workloads[random.Next(workloads.Length)];
            leader = faults[0].Fault is LeaderRemoved or FollowerRemoved ? leader : Moves.LeaderOf(_focus.Store!);
        }

        await Task.WhenAll(faults.Select((fault, index) => _turns.StartNew(() => Start(fault, index)).Unwrap()));
        await Repair(cancellationToken);

        async Task Start(PlannedFault planned, int index)
        {
            await Task.Delay(random.Next(index * 300), cancellationToken);
            if (VictimOf(planned.Fault, index == 0 ? leader : outages.LastElected ?? leader) is not { } victim)
            {
                return;
            }

            var overlaps = _victims.Count > 0 || Group.Servers.Any(static server => !server.IsRunning);
            _focus.Journal.Record($"{planned} at {victim.Endpoint}");
            _victims.Add(victim);
            var hasStruck = await Inject(planned.Fault, victim, () => Task.Delay(planned.Duration, cancellationToken), cancellationToken);
            _victims.Remove(victim);
            Count += hasStruck ? 1 : 0;
            Overlaps += hasStruck && overlaps ? 1 : 0;
        }
    }

    /// <summary>Restarts the members that are down, and reports those that have exited without a reason.</summary>
    public async Task Repair(CancellationToken cancellationToken)
    {
        await Eventually.Holds(
            "failed members have exited", () => Task.FromResult(!Group.Servers.Any(outages.IsExiting)), Generous, cancellationToken);
        foreach (var server in Group.Servers.Where(server => !server.IsRunning && !outages.IsDown(server)))
        {
            journal.Report($"{server.Endpoint} has exited by itself: {server.Log.TrimEnd().Split('\n')[^1]}");
            outages.GoesDown(server);
        }

        if (Group.Servers.Any(static server => !server.IsRunning))
        {
            journal.Record("restarting members");
            var start = journal.Now;
            await Group.Mend(cancellationToken);
            journal.Record("all members are ready");
            journal.Report(journal.Now - start > Bounds.Restart ? [$"the restart of members took from {start} to {journal.Now}"] : []);
        }

        await (Moves?.Settle(cancellationToken) ?? Task.CompletedTask);
    }

    // If the leader already has a fault, another one for the leader strikes a possible successor.
    private Server? VictimOf(Fault fault, Server leader)
    {
        var candidates = fault switch
        {
            WitnessKilled or WitnessIsolated => [testbed.Witness!],
            FollowerRemoved => testbed.FullVoters,
            VolumeUnmounted when PossibleLeaders.Intersect(testbed.ReadReplicas).ToList() is [_, ..] readReplicas => readReplicas,
            LeadershipMoved or MemberLost or VolumeUnmounted => PossibleLeaders,
            _ => testbed.FullMembers,
        };
        var isForAny = fault is DiskNearlyFull or Defragmented or MemberLost or VolumeUnmounted;
        return candidates.Where(server => server.IsRunning && !_victims.Contains(server))
            .MinBy(server => (!isForAny && (server == leader) == FaultRules.StrikesFollower(fault), random.Next()));
    }

    // Returns false if the fault has missed.
    private async Task<bool> Inject(Fault fault, Server victim, Func<Task> lasting, CancellationToken cancellationToken)
    {
        var other = testbed.FullMembers.Where(server => server != victim).MinBy(_ => random.Next());
        var voters = fault == LeadershipMoved ? PossibleLeaders : testbed.FullVoters;
        var otherVoter = voters.Where(server => server != victim).MinBy(_ => random.Next());
        switch (fault)
        {
            case LeaderKilled or FollowerKilled or WitnessKilled:
                await _processes.Kill([victim], cancellationToken);
                await lasting();
                break;
            case AllKilled:
                await _processes.Kill(Group.Servers, cancellationToken);
                break;
            case FollowerNeedsSnapshot:
                await _processes.Kill([victim], cancellationToken);
                await Task.WhenAll([lasting(), .. workloads.Select(workload => workload.OutrunShortLog(other!))]);
                break;
            case LeaderPowerCut or FollowerPowerCut or AllPowerCut:
                await _processes.CutPower(fault == AllPowerCut ? Group.Servers : [victim], cancellationToken);
                break;
            case FollowerWiped:
                await _processes.Kill([victim], cancellationToken);
                Directory.Delete(victim.DataDirectory, recursive: true);
                await (Moves?.Evacuate(victim, cancellationToken) ?? Task.CompletedTask);
                break;
            case ReplicaWiped:
                await _processes.Kill([victim], cancellationToken);
                var replicas = Directory.GetDirectories(victim.DataDirectory, "store", SearchOption.AllDirectories);
                Array.ForEach(replicas, static replica => Directory.Delete(replica, recursive: true));
                break;
            case AllKilledAndWiped:
                await _processes.KillAllAndWipe(cancellationToken);
                break;
            case LeaderStopped or FollowerStopped:
                await _processes.Terminate(victim, cancellationToken);
                await lasting();
                break;
            case LeaderPaused or FollowerPaused:
                return await _processes.Pause(victim, lasting);
            case LeaderFrozen or FollowerFrozen:
                return await _processes.Freeze(victim, lasting, cancellationToken);
            case LeaderClockStepped or FollowerClockStepped:
                await _processes.StepClock(victim, lasting);
                break;
            case LeaderTakenForDead:
                await _processes.DeclareDead(victim, cancellationToken);
                break;
            case DatabaseKilled:
                return await _processes.KillDatabase(lasting, cancellationToken);
            case LeaderCutOff or LeaderUnheard or AnswersCut or LeaderTrickling or LeaderHalfClosed:
                await _network.DisturbDatabaseConnections(fault, victim, lasting);
                break;
            case LeaderUnreachable or LeaderDeaf or LeaderSlow or FollowerUnreachable:
                await _network.DisturbPeerConnections(fault, victim, lasting);
                break;
            case ConnectionsReset:
                await outages.During(OutageKind.PeersReset, Group.Servers, () => _network.ResetConnections(lasting, cancellationToken));
                break;
            case ConnectionsHalfOpen:
                return await _network.LeaveHalfOpen(other!, victim, lasting);
            case LeaderIsolated or FollowerIsolated or WitnessIsolated:
                await _network.Isolate(victim, lasting);
                break;
            case LinkDown:
                return await _network.CutLink(victim, other!, lasting);
            case LeaderDiskFull or FollowerDiskFull or DiskNearlyFull:
                await _disks.Fill(victim, isNearly: fault == DiskNearlyFull, lasting);
                break;
            case LeaderDiskSlow or FollowerDiskSlow or AllDisksSlow:
                await _disks.Slow(fault == AllDisksSlow ? Group.Servers : [victim], lasting);
                break;
            case LeaderDiskStalled or FollowerDiskStalled or AllDisksStalled:
                await _disks.Stall(fault == AllDisksStalled ? Group.Servers : [victim], lasting);
                break;
            case LeaderRemoved or FollowerRemoved:
                await (Moves?.Evacuate(victim, cancellationToken) ?? Task.CompletedTask);
                return await _operator.Remove(otherVoter!, victim, cancellationToken);
            case LeadershipMoved:
                return await new OperatorActions(outages, _focus, journal).MoveLeader(victim, otherVoter!, cancellationToken);
            case Defragmented:
                return await new OperatorActions(outages, _focus, journal).Defragment(victim, cancellationToken);
            case ReplicaMoved or MemberDrained or StoresRebalanced:
                return await Moves!.Interrupt(fault, _focus.Store!, lasting, cancellationToken);
            case ZoneLost:
                await Moves!.SpreadOverZones(cancellationToken);
                var zone = Group.Servers.Where(server => testbed.ZoneOf(server) == testbed.ZoneOf(victim));
                await _processes.Kill([.. zone], cancellationToken);
                await lasting();
                break;
            case MemberLost:
                await _processes.Kill([victim], cancellationToken);
                Directory.Delete(victim.DataDirectory, recursive: true);
                await Moves!.AwaitEmpty(victim, cancellationToken);
                break;
            case VolumeUnmounted:
                await _processes.StartWithoutVolume(victim, cancellationToken);
                break;
            default:
                throw new ArgumentOutOfRangeException(nameof(fault));
        }

        return true;
    }
}
