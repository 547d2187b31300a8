using Grpc.Core;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>Injects random faults into a cluster, one at a time, and repairs the cluster after each.</summary>
internal sealed class FaultInjector(MemberGroup group, Logins logins, Random random)
{
    private static readonly Fault[] OnlyWithPostgres =
    [
        Fault.LeaderCutOff, Fault.LeaderUnheard, Fault.AnswersCut, Fault.LeaderTrickling, Fault.LeaderHalfClosed, Fault.LeaderTakenForDead, Fault.DatabaseKilled, Fault.AllKilledAndWiped,
    ];

    private static readonly Fault[] OnlyWithRaft = [Fault.LeaderIsolated, Fault.FollowerIsolated, Fault.LinkDown, Fault.AllKilled, Fault.ReplicaWiped, Fault.LeaderRemoved];

    private readonly Dictionary<Fault, int> _counts = [];

    /// <summary>The faults that apply to the cluster's engine.</summary>
    public IEnumerable<Fault> Kinds => Enum.GetValues<Fault>().Except(group is PostgresGroup ? OnlyWithRaft : OnlyWithPostgres);

    private PostgresGroup Postgres => (PostgresGroup)group;

    /// <summary>How often each fault was injected.</summary>
    public string Counts => string.Join(", ", _counts.OrderBy(static pair => pair.Key).Select(static pair => $"{pair.Key} {pair.Value}"));

    public int CountOf(Fault fault) => _counts.GetValueOrDefault(fault);

    /// <summary>Every kind of fault once, in random order.</summary>
    public Fault[] Shuffled()
    {
        var faults = Kinds.ToArray();
        random.Shuffle(faults);
        return faults;
    }

    /// <summary>Injects one fault and returns when all servers run again.</summary>
    /// <returns>False if the fault missed: its process had exited, or the cluster refused the request.</returns>
    public async Task<bool> Strike(Fault fault, CancellationToken cancellationToken)
    {
        var leader = await group.AwaitLeader(Generous, cancellationToken);
        var follower = group.Servers.Where(server => server != leader).ElementAt(random.Next(group.Servers.Count - 1));
        var hasStruck = leader.IsRunning && follower.IsRunning;
        switch (fault)
        {
            case Fault.LeaderKilled:
                await leader.Kill(cancellationToken);
                await While(cancellationToken);
                break;
            case Fault.FollowerKilled:
                await follower.Kill(cancellationToken);
                break;
            case Fault.LeaderStopped:
                hasStruck = Signals.TrySend(leader.ProcessId, Signals.Terminate);
                if (hasStruck)
                {
                    await leader.Ended("SIGTERM", cancellationToken);
                }

                break;
            case Fault.LeaderPaused:
                hasStruck = await Pause(leader, cancellationToken);
                break;
            case Fault.FollowerPaused:
                hasStruck = await Pause(follower, cancellationToken);
                break;
            case Fault.LeaderCutOff:
                await Disturb(Postgres.WireOf(leader), TcpProxy.Wire.Cut, cancellationToken);
                break;
            case Fault.LeaderUnheard:
                await Disturb(Postgres.WireOf(leader), TcpProxy.Wire.Silent, cancellationToken);
                break;
            case Fault.AnswersCut:
                await Disturb(Postgres.WireOf(leader), TcpProxy.Wire.CutAtAnswer, cancellationToken);
                break;
            case Fault.LeaderTrickling:
                await Disturb(Postgres.WireOf(leader), TcpProxy.Wire.Trickling, cancellationToken);
                break;
            case Fault.LeaderHalfClosed:
                await Disturb(Postgres.WireOf(leader), TcpProxy.Wire.HalfClosed, cancellationToken);
                break;
            case Fault.LeaderUnreachable:
                await Disturb(group.PeerWireOf(leader), TcpProxy.Wire.Cut, cancellationToken);
                break;
            case Fault.LeaderDeaf:
                await Disturb(group.PeerWireOf(leader), TcpProxy.Wire.Silent, cancellationToken);
                break;
            case Fault.FollowerUnreachable:
                await Disturb(group.PeerWireOf(follower), TcpProxy.Wire.Cut, cancellationToken);
                break;
            case Fault.LeaderSlow:
                await Disturb(group.PeerWireOf(leader), TcpProxy.Wire.Trickling, cancellationToken);
                break;
            case Fault.FollowerRemoved:
                hasStruck = await Remove(leader, follower, cancellationToken);
                break;
            case Fault.LeaderTakenForDead:
                await Postgres.Database.TakeForDead(leader, cancellationToken);
                await leader.Ended("the others took it for dead", cancellationToken);
                break;
            case Fault.FollowerWiped:
                await follower.Kill(cancellationToken);
                Directory.Delete(follower.DataDirectory, recursive: true);
                break;
            case Fault.LeaderDiskFull:
                await FillDisk(group.DiskOf(leader), cancellationToken);
                break;
            case Fault.FollowerDiskFull:
                await FillDisk(group.DiskOf(follower), cancellationToken);
                break;
            case Fault.LeadershipMoved:
                hasStruck = await Move(leader, follower, cancellationToken);
                break;
            case Fault.DatabaseKilled:
                await Postgres.Database.Kill(cancellationToken);
                await While(cancellationToken);
                await Postgres.Database.StartAgain(cancellationToken);
                break;
            case Fault.AllKilledAndWiped:
                var kept = group.Servers[random.Next(group.Servers.Count)];
                foreach (var server in group.Servers)
                {
                    await server.Kill(cancellationToken);
                    if (server != kept)
                    {
                        Directory.Delete(server.DataDirectory, recursive: true);
                    }
                }

                break;
            case Fault.LeaderIsolated or Fault.FollowerIsolated or Fault.LinkDown when hasStruck:
                var victim = fault == Fault.FollowerIsolated ? follower : leader;
                group.Partition(victim, fault == Fault.LinkDown ? [follower] : group.Servers.Where(server => server != victim));
                await While(cancellationToken);
                group.Heal();
                break;
            case Fault.LeaderIsolated or Fault.FollowerIsolated or Fault.LinkDown:
                break;
            case Fault.AllKilled:
                await Task.WhenAll(group.Servers.Select(server => server.Kill(cancellationToken)));
                break;
            case Fault.ReplicaWiped:
                await follower.Kill(cancellationToken);
                Directory.Delete(Path.Combine(follower.DataDirectory, "store"), recursive: true);
                break;
            case Fault.LeaderRemoved:
                hasStruck = await Remove(follower, leader, cancellationToken);
                break;
            default:
                throw new InvalidOperationException($"Nobody does {fault}.");
        }

        await group.Mend(cancellationToken);
        _counts[fault] = CountOf(fault) + (hasStruck ? 1 : 0);
        return hasStruck;
    }

    private async Task<bool> Pause(Server server, CancellationToken cancellationToken)
    {
        // A deposed leader exits by itself, so the process may already be gone.
        if (!Signals.TrySend(server.ProcessId, Signals.StandStill))
        {
            return false;
        }

        await While(cancellationToken);
        Signals.TrySend(server.ProcessId, Signals.Continue);
        return true;
    }

    private async Task Disturb(TcpProxy wire, TcpProxy.Wire how, CancellationToken cancellationToken)
    {
        wire.Set(how);
        await While(cancellationToken);

        // Data that the proxy dropped is not retransmitted, so its connections must be closed.
        wire.Set(TcpProxy.Wire.Cut);
        wire.Set(TcpProxy.Wire.Whole);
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
        try
        {
            await new Protos.Cluster.ClusterClient(server.Channel).MemberRemoveAsync(
                new MemberRemoveRequest { ID = await Id(server, member, cancellationToken) }, logins.Of(Logins.Root), cancellationToken: cancellationToken);
        }
        catch (RpcException) when (!cancellationToken.IsCancellationRequested)
        {
            // It is unknown whether the member was removed.
            return false;
        }

        await member.Ended("it was removed", cancellationToken);
        return true;
    }

    private async Task<ulong> Id(Server server, Server member, CancellationToken cancellationToken) =>
        (await new Protos.Cluster.ClusterClient(server.Channel).MemberListAsync(new MemberListRequest(), logins.Of(Logins.Root), cancellationToken: cancellationToken)).Members
            .SingleOrDefault(one => one.Name == member.MemberName)?.ID ?? throw new RpcException(new Status(StatusCode.NotFound, "removed before, without an answer"));

    // The duration of a fault, which may be shorter or longer than a lease.
    private Task While(CancellationToken cancellationToken) => Task.Delay(TimeSpan.FromMilliseconds(random.Next(2) == 0 ? random.Next(800) : random.Next(4000)), cancellationToken);
}
