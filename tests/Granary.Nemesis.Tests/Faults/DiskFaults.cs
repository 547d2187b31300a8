using Granary.Nemesis.Tests.Histories;

namespace Granary.Nemesis.Tests.Faults;

/// <summary>The faults of members' disks.</summary>
internal sealed class DiskFaults(Testbed testbed, OutageRecorder outages, Random random)
{
    // A write takes a few flushes, so these cannot make it time out.
    private static readonly TimeSpan Tolerable = TimeSpan.FromMilliseconds(200);

    // Just below the election timeout, so that a leader remains, but its lease does not.
    private static readonly TimeSpan Crippling = TimeSpan.FromMilliseconds(850);

    /// <param name="isNearly">Whether about the reserve remains free. Otherwise nothing does, or only a part of the reserve.</param>
    public Task Fill(Server victim, bool isNearly, Func<Task> lasting) => outages.During(OutageKind.DiskFull, [victim], async () =>
    {
        var disk = testbed.Group.DiskOf(victim);
        var freeMebibytes = isNearly ? random.Next(128, 256) : random.Next(2) * random.Next(128);
        await Task.Run(() => disk.Fill(freeMebibytes << 20));
        await lasting();
        disk.Free();
    });

    public Task Slow(IReadOnlyList<Server> victims, Func<Task> lasting) => random.Next(3) == 0
        ? DelayFlushes(victims, Tolerable, lasting)
        : outages.During(OutageKind.CutOff, victims, () => DelayFlushes(victims, Crippling, lasting), OutageCause.Disk);

    public Task Stall(IReadOnlyList<Server> victims, Func<Task> lasting) =>
        outages.During(OutageKind.CutOff, victims, () => DelayFlushes(victims, TimeSpan.FromDays(1), lasting), OutageCause.Disk);

    private async Task DelayFlushes(IReadOnlyList<Server> victims, TimeSpan delay, Func<Task> lasting)
    {
        var machines = victims.Select(testbed.MachineOf).ToList();
        machines.ForEach(machine => machine.DelayFlushes(delay));
        await lasting();
        machines.ForEach(static machine => machine.DelayFlushes(TimeSpan.Zero));
    }
}
