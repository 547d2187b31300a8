namespace Granary.Benchmarks.Training;

/// <summary>What a probe records. The numbers are the runtime's own, from <c>PgoInstrumentationKind</c> in its <c>corjit.h</c>.</summary>
internal enum ProbeKind
{
    /// <summary>How full the sample of a call or a cast is. That sample follows.</summary>
    Calls = 177,

    /// <summary>A sample of the types that a call or a cast has met.</summary>
    Types = 195,

    /// <summary>How often the code went from one block to another.</summary>
    Edge = 385,
}

/// <summary>One place in a method where the runtime has counted.</summary>
/// <param name="Kind">What it has counted.</param>
/// <param name="Offset">Of the place, in bytes of IL.</param>
/// <param name="Other">Of an edge the offset that it leads to; else flags.</param>
internal sealed record Probe(ProbeKind Kind, int Offset, int Other)
{
    public long Count { get; init; }

    /// <summary>Names with their assembly. An empty place of the sample is <c>NULL</c>.</summary>
    public IReadOnlyList<string> Types { get; init; } = [];

    public bool WasReached => Count > 0 || Types.Any(static type => type != "NULL");
}
