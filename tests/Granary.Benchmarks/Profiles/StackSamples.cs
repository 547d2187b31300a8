using Granary.Testing;

namespace Granary.Benchmarks.Profiles;

/// <summary>What a process's threads were at, as Linux's <c>perf</c> finds them many times a second.</summary>
internal static class StackSamples
{
    private const string SamplesPerSecond = "499";

    /// <summary>The share of each layer in the processor time that a process takes while it is watched.</summary>
    /// <exception cref="InvalidOperationException">There is no perf, or it may not look.</exception>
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

    /// <param name="script">A thread's name, its frames, an empty line, and so on.</param>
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
