using System.Globalization;

namespace Granary.Benchmarks.Training;

/// <summary>The .NET runtime's counts for one method: how often each branch was taken, and which types each call or cast saw.</summary>
/// <param name="Name">
/// The type's name, a dot and the method's name. The runtime reports neither the assembly nor the method's own type arguments.
/// </param>
/// <param name="CodeBytes">The size of the method's IL, which distinguishes most overloads.</param>
/// <param name="Probes">In the runtime's order.</param>
internal sealed record MethodProfile(string Name, int CodeBytes, IReadOnlyList<Probe> Probes)
{
    private const int SampleSize = 32;

    /// <summary>How often its busiest branch was taken.</summary>
    public long Heat => Probes.Where(static probe => probe.Kind == ProbeKind.Edge).Select(static probe => probe.Count).DefaultIfEmpty().Max();

    /// <summary>Whether it has no branch, and a call in it has filled its sample of types. The runtime counts nothing else in such a method.</summary>
    public bool IsBusyWithoutBranches =>
        Probes.All(static probe => probe.Kind != ProbeKind.Edge) && Probes.Any(static probe => probe is { Kind: ProbeKind.Calls, Count: >= SampleSize });

    /// <summary>Reads the file that the runtime writes on exit if <c>DOTNET_WritePGOData</c> is 1.</summary>
    /// <exception cref="FormatException">The file is truncated, or comes from a runtime with a different format.</exception>
    public static List<MethodProfile> Read(string text)
    {
        var end = text.LastIndexOf("\n*** END PGO Data", StringComparison.Ordinal);
        return end < 0 ? throw new FormatException("The runtime's profile has no end.") : [.. text[..end].Split("\n@@@ ").Skip(1).Select(ReadMethod)];
    }

    /// <summary>Combines one method's profiles from several processes, so that a branch is cold only if it was cold in all of them.</summary>
    /// <remarks>Branch counts are added. Samples of types cannot be, so each comes from the hottest process that reached the call.</remarks>
    public static MethodProfile Merge(IEnumerable<MethodProfile> profiles)
    {
        var byHeat = profiles.OrderByDescending(static profile => profile.Heat).ToList();
        var hottest = byHeat[0];

        // Instantiations of a generic method may have different probes.
        var compatible = byHeat.FindAll(profile => Positions(profile).SequenceEqual(Positions(hottest)));
        return hottest with
        {
            Probes = [.. hottest.Probes.Select((probe, i) => probe.Kind == ProbeKind.Edge
                ? probe with { Count = compatible.Sum(profile => profile.Probes[i].Count) }
                : compatible.Select(profile => profile.Probes[i]).FirstOrDefault(static other => other.WasReached, probe))],
        };

        static IEnumerable<(ProbeKind, int, int)> Positions(MethodProfile profile) => profile.Probes.Select(static probe => (probe.Kind, probe.Offset, probe.Other));
    }

    private static MethodProfile ReadMethod(string record)
    {
        var parts = record.Split("\nSchema ");
        var all = parts[1..].Select(ReadProbe).ToArray();

        // Delegate targets and argument values are omitted, as is the count that precedes them.
        var kept = all.Where((probe, i) => probe.Kind is ProbeKind.Edge or ProbeKind.Types
            || (probe.Kind is ProbeKind.Calls && all.ElementAtOrDefault(i + 1)?.Kind is ProbeKind.Types));
        return new MethodProfile(After("MethodName: ", parts[0], '\n'), Convert.ToInt32(After("ilSize ", parts[0], ' '), 16), [.. kept]);
    }

    private static Probe ReadProbe(string text)
    {
        var lines = text.Split('\n');
        var probe = new Probe((ProbeKind)Number("InstrumentationKind "), Number("ILOffset "), Number("Other "));
        return probe.Kind switch
        {
            ProbeKind.Edge or ProbeKind.Calls => probe with { Count = long.Parse(lines[1], CultureInfo.InvariantCulture) },
            ProbeKind.Types => probe with { Types = [.. lines[1..].Select(static line => After("TypeHandle: ", line, '\n'))] },
            _ => probe,
        };

        // The runtime prints a signed number as unsigned.
        int Number(string label) => (int)uint.Parse(After(label, lines[0], ' '), CultureInfo.InvariantCulture);
    }

    private static string After(string label, string text, char end) =>
        text.Split(label, 2) is [_, var rest] ? rest.Split(end, 2)[0] : throw new FormatException($"The runtime's profile lacks '{label}' in: {text}");
}
