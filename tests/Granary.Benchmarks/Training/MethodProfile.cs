using System.Globalization;

namespace Granary.Benchmarks.Training;

/// <summary>What .NET's runtime has counted in one method: how often each branch was taken, and which types a call or a cast met.</summary>
/// <param name="Name">Its type, a dot, and its own name. The runtime tells no assembly, and no type arguments of the method itself.</param>
/// <param name="CodeBytes">Bytes of its IL. They tell most overloads apart.</param>
/// <param name="Probes">In the runtime's order.</param>
internal sealed record MethodProfile(string Name, int CodeBytes, IReadOnlyList<Probe> Probes)
{
    private const int SampleSize = 32;

    /// <summary>How often its busiest branch was taken.</summary>
    public long Heat => Probes.Where(static probe => probe.Kind == ProbeKind.Edge).Select(static probe => probe.Count).DefaultIfEmpty().Max();

    /// <summary>Whether it has no branch, and a call in it has filled its sample of types. The runtime counts nothing else in such a method.</summary>
    public bool IsBusyWithoutBranches =>
        Probes.All(static probe => probe.Kind != ProbeKind.Edge) && Probes.Any(static probe => probe is { Kind: ProbeKind.Calls, Count: >= SampleSize });

    /// <summary>Reads the file that the runtime writes at its end if <c>DOTNET_WritePGOData</c> is 1.</summary>
    /// <exception cref="FormatException">The file is cut short, or is of a runtime that writes it differently.</exception>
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

        // The targets of delegates and the values of arguments are left out, and so is the count that stands before them.
        var kept = all.Where((probe, i) => probe.Kind is ProbeKind.Edge or ProbeKind.Types
            || (probe.Kind is ProbeKind.Calls && all.ElementAtOrDefault(i + 1)?.Kind is ProbeKind.Types));
        return new MethodProfile(Behind("MethodName: ", parts[0], '\n'), Convert.ToInt32(Behind("ilSize ", parts[0], ' '), 16), [.. kept]);
    }

    private static Probe ReadProbe(string text)
    {
        var lines = text.Split('\n');
        var probe = new Probe((ProbeKind)Number("InstrumentationKind "), Number("ILOffset "), Number("Other "));
        return probe.Kind switch
        {
            ProbeKind.Edge or ProbeKind.Calls => probe with { Count = long.Parse(lines[1], CultureInfo.InvariantCulture) },
            ProbeKind.Types => probe with { Types = [.. lines[1..].Select(static line => Behind("TypeHandle: ", line, '\n'))] },
            _ => probe,
        };

        // Written without a sign, and meant with one.
        int Number(string label) => (int)uint.Parse(Behind(label, lines[0], ' '), CultureInfo.InvariantCulture);
    }

    private static string Behind(string label, string text, char end) =>
        text.Split(label, 2) is [_, var rest] ? rest.Split(end, 2)[0] : throw new FormatException($"The runtime's profile lacks '{label}' in: {text}");
}
