using Granary.Nemesis.Tests.Histories;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>The faults that end or pause processes, or that change their clocks. A method returns false if its fault has missed.</summary>
internal sealed class ProcessFaults(Testbed testbed, OutageRecorder outages, Journal journal, Random random)
{
    // How long a member that was frozen serves before its network returns.
    private static readonly TimeSpan Unaware = TimeSpan.FromMilliseconds(300);

    private bool _isDatabaseDown;

    private MemberGroup Group => testbed.Group;

    /// <summary>Sends SIGTERM, and returns a violation unless the member exits cleanly and in time.</summary>
    public static async Task<string[]> CheckShutdown(Server server, CancellationToken cancellationToken)
    {
        try
        {
            Signals.TrySend(server.ProcessId, Signals.Terminate);
            var code = await server.Ended("SIGTERM", cancellationToken).WaitAsync(Bounds.Shutdown, cancellationToken);
            return code == 0 ? [] : [$"{server.Endpoint} has exited with code {code} after SIGTERM"];
        }
        catch (TimeoutException)
        {
            Signals.TrySend(server.ProcessId, Signals.Kill);
            await Eventually.Holds("the process has exited", () => Task.FromResult(!server.IsRunning), Generous, cancellationToken);
            return [$"{server.Endpoint} still runs {Bounds.Shutdown.TotalSeconds} s after SIGTERM"];
        }
    }

    public Task Kill(IReadOnlyList<Server> servers, CancellationToken cancellationToken)
    {
        servers.ToList().ForEach(outages.GoesDown);
        return Task.WhenAll(servers.Select(server => server.Kill(cancellationToken)));
    }

    public async Task CutPower(IReadOnlyList<Server> servers, CancellationToken cancellationToken)
    {
        await Kill(servers, cancellationToken);
        await Task.WhenAll(servers.Select(server => testbed.DiskOf(server).CutPower()));
    }

    public async Task KillAllAndWipe(CancellationToken cancellationToken)
    {
        await Kill(Group.Servers, cancellationToken);
        foreach (var server in Group.Servers.OrderBy(_ => random.Next()).Skip(1))
        {
            Directory.Delete(server.DataDirectory, recursive: true);
        }
    }

    /// <summary>The member must refuse that start. It stays down, with its own directory back in place.</summary>
    public async Task StartWithoutVolume(Server victim, CancellationToken cancellationToken)
    {
        await Kill([victim], cancellationToken);
        var volume = victim.DataDirectory + "-unmounted";
        Directory.Move(victim.DataDirectory, volume);
        var (_, said) = await victim.StartExpectingRefusal(cancellationToken);
        journal.Report(said.Contains("If that directory is lost", StringComparison.Ordinal) ? [] : [$"the empty start has said: {said}"]);
        Directory.Delete(victim.DataDirectory, recursive: true);
        Directory.Move(volume, victim.DataDirectory);
    }

    public async Task Terminate(Server victim, CancellationToken cancellationToken)
    {
        outages.GoesDown(victim);
        journal.Report(await CheckShutdown(victim, cancellationToken));
    }

    public async Task<bool> Pause(Server victim, Func<Task> lasting)
    {
        Signals.TrySend(victim.ProcessId, Signals.StandStill);
        await outages.During(OutageKind.Paused, [victim], lasting);
        return Signals.TrySend(victim.ProcessId, Signals.Continue);
    }

    /// <summary>The member serves the calls that have waited for it before it can hear of a new leader.</summary>
    public async Task<bool> Freeze(Server victim, Func<Task> lasting, CancellationToken cancellationToken)
    {
        var database = (Group as PostgresGroup)?.WireOf(victim);
        Action? heal = null;
        var hasFrozen = false;
        await outages.During(OutageKind.Paused, [victim], async () =>
        {
            hasFrozen = await testbed.MachineOf(victim).Freeze(Disconnect, cancellationToken);
            await Task.Delay(Unaware, cancellationToken);
        });
        database?.EndSilence();
        heal?.Invoke();
        return hasFrozen;

        Task Disconnect()
        {
            heal = Group.Partition(victim, Group.Servers.Where(server => server != victim));
            database?.Set(TcpProxy.Wire.Silent);
            return lasting();
        }
    }

    public async Task StepClock(Server victim, Func<Task> lasting)
    {
        var direction = random.Next(2) == 0 ? 1 : -1;
        testbed.MachineOf(victim).StepClock(direction * TimeSpan.FromSeconds(8 << random.Next(15)));
        await lasting();
        testbed.MachineOf(victim).StepClock(-direction * TimeSpan.FromSeconds(8 << random.Next(15)));
    }

    public async Task DeclareDead(Server victim, CancellationToken cancellationToken)
    {
        outages.GoesDown(victim);
        await ((PostgresGroup)Group).Database.TakeForDead(victim, cancellationToken);
        await victim.Ended("its silo was declared dead", cancellationToken);
    }

    public async Task<bool> KillDatabase(Func<Task> lasting, CancellationToken cancellationToken)
    {
        if (_isDatabaseDown)
        {
            return false;
        }

        _isDatabaseDown = true;
        var database = ((PostgresGroup)Group).Database;
        await outages.During(OutageKind.CutOff, Group.Servers, async () =>
        {
            await database.Kill(cancellationToken);
            await lasting();
            await database.StartAgain(cancellationToken);
        });
        _isDatabaseDown = false;
        return true;
    }
}
