namespace Granary.Api.Tests.CommitProtocol;

/// <summary>Counts how often the histories of a run have reached each situation.</summary>
internal sealed class Coverage
{
    private static readonly Situation[] All = Enum.GetValues<Situation>();

    private readonly long[] _counts = new long[All.Length];

    public IEnumerable<Situation> Missed => All.Where(situation => _counts[(int)situation] == 0);

    public void Count(Situation situation, long times = 1) => _counts[(int)situation] += times;

    public override string ToString() => string.Join(", ", All.Select(situation => $"{situation} {_counts[(int)situation]}"));
}
