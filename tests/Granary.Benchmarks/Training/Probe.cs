namespace Granary.Benchmarks.Training;

/// <summary>What a probe records. The numbers are the runtime's own, from <c>PgoInstrumentationKind</c> in its <c>corjit.h</c>.</summary>
internal enum ProbeKind
{
    /// <summary>The number of entries in the type sample of a call or a cast. The sample follows.</summary>
    Calls = 177,

    /// <summary>A sample of the types that a call or a cast saw.</summary>
    Types = 195,

    /// <summary>How often the code went from one block to another.</summary>
    Edge = 385,
}

/// <summary>An instrumentation point in a method.</summary>
/// <param name="Kind">What the probe records.</param>
/// <param name="Offset">The probe's IL offset.</param>
/// <param name="Other">For an edge, the target offset; otherwise flags.</param>
internal sealed record Probe(ProbeKind Kind, int Offset, int Other)
{
    public long Count { get; init; }

    /// <summary>Assembly-qualified type names. An empty slot of the sample is <c>NULL</c>.</summary>
    public IReadOnlyList<string> Types { get; init; } = [];

    public bool WasReached => Count > 0 || Types.Any(static type => type != "NULL");
}
