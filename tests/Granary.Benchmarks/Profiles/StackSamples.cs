using Granary.TestSupport;

namespace Granary.Benchmarks.Profiles;

/// <summary>Samples the call stacks of a process's threads with Linux <c>perf</c>.</summary>
internal static class StackSamples
{
    private const string SamplesPerSecond = "499";

    /// <summary>Each layer's fraction of a process's CPU time during the sampling.</summary>
    /// <exception cref="InvalidOperationException">perf is not installed, or may not profile the process.</exception>
    public static async Task<IReadOnlyDictionary<string, double>> Take(int processId, TimeSpan duration, CancellationToken cancellationToken)
    {
        var file = Path.GetTempFileName();
        try
        {
            await Perf(
                cancellationToken,
                "record", "-e", "cpu-clock", "-F", SamplesPerSecond, "-g", "-p", $"{processId}", "-o", file, "--", "sleep", $"{(int)duration.TotalSeconds}");
            return Shares(await Perf(cancellationToken, "script", "-i", file, "-F", "comm,ip,sym,dso"));
        }
        finally
        {
            File.Delete(file);
        }
    }

    /// <param name="script">The output of perf: for each sample a thread's name, its frames and an empty line.</param>
    private static Dictionary<string, double> Shares(string script)
    {
        var counts = new Dictionary<string, int>();
        var thread = "";
        var frames = new List<string>();
        foreach (var line in script.Split('\n').Append(""))
        {
            if (line.StartsWith('\t'))
            {
                frames.Add(line);
            }
            else if (line.Length > 0)
            {
                thread = line.Trim();
            }
            else if (frames.Count > 0)
            {
                var layer = Layers.Of(thread, frames);
                counts[layer] = counts.GetValueOrDefault(layer) + 1;
                frames.Clear();
            }
        }

        var all = counts.Values.Sum();
        return counts.ToDictionary(static pair => pair.Key, pair => (double)pair.Value / all);
    }

    private static async Task<string> Perf(CancellationToken cancellationToken, params string[] arguments)
    {
        try
        {
            var ended = await Tool.End(Tool.Start("perf", arguments), cancellationToken);
            return ended.ExitCode == 0 ? ended.Output : throw new InvalidOperationException($"perf {arguments[0]}: {ended.Error.Trim()}");
        }
        catch (System.ComponentModel.Win32Exception)
        {
            throw new InvalidOperationException("This needs perf: install linux-perf, or linux-tools for your kernel.");
        }
    }
}
