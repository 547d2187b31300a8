namespace Granary.TestSupport;

/// <summary>Keeps a running process in its own control group with a CPU limit, below that of this process. It needs root.</summary>
public sealed class CpuLimit : IDisposable
{
    // With the default of 100 ms, a limited process would pause for most of a heartbeat interval.
    private const int PeriodMicroseconds = 20_000;

    private readonly string _parent;
    private readonly string _directory;

    /// <exception cref="IOException">The CPU controller is not available below this process's control group.</exception>
    public CpuLimit(int processId, double cores)
    {
        (_parent, var isVersion1) = ControlGroups.OfThisProcess("cpu");
        _directory = ControlGroups.Create(_parent, isVersion1 ? "cpu.cfs_quota_us" : "cpu.max");
        try
        {
            var quota = (int)(cores * PeriodMicroseconds);
            if (isVersion1)
            {
                Write("cpu.cfs_period_us", $"{PeriodMicroseconds}");
                Write("cpu.cfs_quota_us", $"{quota}");
            }
            else
            {
                Write("cpu.max", $"{quota} {PeriodMicroseconds}");
            }

            Write(ControlGroups.Processes, $"{processId}");
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <summary>Moves the process back, unless it has exited, and removes the group.</summary>
    public void Dispose()
    {
        foreach (var process in File.ReadAllLines(Path.Combine(_directory, ControlGroups.Processes)))
        {
            File.WriteAllText(Path.Combine(_parent, ControlGroups.Processes), process);
        }

        Directory.Delete(_directory);
    }

    private void Write(string file, string value) => File.WriteAllText(Path.Combine(_directory, file), value);
}
