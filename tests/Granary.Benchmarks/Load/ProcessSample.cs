using System.Globalization;
using Granary.Benchmarks.Comparisons;

namespace Granary.Benchmarks.Load;

/// <summary>CPU time and resident memory of a process of this machine at one moment, as the kernel counts them.</summary>
internal readonly record struct ProcessSample(TimeSpan Cpu, double RssMegabytes)
{
    // USER_HZ: 100 on every Linux that .NET runs on.
    private const double TicksPerSecond = 100;
    private const double PageBytes = 4096;

    // Fields are counted after the name, which may contain spaces. The state is field 0.
    private const int UserTicks = 11;
    private const int SystemTicks = 12;
    private const int ResidentPages = 21;

    public static ProcessSample Of(int processId)
    {
        var stat = File.ReadAllText($"/proc/{processId}/stat");
        var fields = stat[(stat.LastIndexOf(')') + 2)..].Split(' ');
        return new ProcessSample(
            TimeSpan.FromSeconds((Number(fields[UserTicks]) + Number(fields[SystemTicks])) / TicksPerSecond),
            Number(fields[ResidentPages]) * PageBytes / (1 << 20));
    }

    /// <summary>The highest resident memory since the process started.</summary>
    public static double PeakRssMegabytes(int processId) => Field(processId, "status", "VmHWM:") / 1024;

    /// <summary>The resident memory that the kernel cannot reclaim without swap.</summary>
    public static double AnonymousMegabytes(int processId) => Field(processId, "status", "RssAnon:") / 1024;

    /// <summary>The resident pages of mapped files, including the program.</summary>
    public static double FileBackedMegabytes(int processId) => Field(processId, "status", "RssFile:") / 1024;

    /// <summary>The proportional set size, which divides each resident page between the processes that share it.</summary>
    public static double PssMegabytes(int processId) => Field(processId, "smaps_rollup", "Pss:") / 1024;

    /// <summary>What the process has read that was not in the page cache.</summary>
    public static double DiskReadMegabytes(int processId) => Field(processId, "io", "read_bytes:") / (1 << 20);

    /// <summary>What the process has written to files.</summary>
    public static double DiskWrittenMegabytes(int processId) => Field(processId, "io", "write_bytes:") / (1 << 20);

    /// <summary>The resident bytes once they have stabilized: the median of several readings.</summary>
    public static async Task<double> SettledRssBytes(int processId, CancellationToken cancellationToken)
    {
        var readings = new List<double>();
        for (var i = 0; i < 7; i++)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(500), cancellationToken);
            readings.Add(Of(processId).RssMegabytes * (1 << 20));
        }

        return Median.Of(readings, static bytes => bytes);
    }

    private static double Field(int processId, string file, string name)
    {
        var line = File.ReadLines($"/proc/{processId}/{file}").First(line => line.StartsWith(name, StringComparison.Ordinal));
        return Number(line[name.Length..].Trim().Split(' ')[0]);
    }

    private static double Number(string field) => double.Parse(field, CultureInfo.InvariantCulture);
}
