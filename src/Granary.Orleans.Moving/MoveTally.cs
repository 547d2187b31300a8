using Granary.Orleans.Moving.Listing;

namespace Granary.Orleans.Moving;

/// <summary>Collects a <see cref="GranaryMoveReport"/>. Its counts are thread-safe.</summary>
internal sealed class MoveTally(GranaryMoveOptions options)
{
    private const int MaxListedStates = 10_000;
    private const int MaxReasons = 20;

    private readonly Lock _gate = new();
    private readonly Dictionary<string, string> _listed = [];
    private readonly Dictionary<string, (long Count, string Example)> _reasons = [];
    private long _moved;
    private long _changed;
    private long _abandoned;

    public List<string> Problems { get; } = [];

    public List<string> Notes { get; } = [];

    public void CountMoved() => Interlocked.Increment(ref _moved);

    public void CountChanged() => Interlocked.Increment(ref _changed);

    /// <param name="row">The state.</param>
    /// <param name="reason">The cause and the remedy, which many states can have in common.</param>
    /// <param name="detail">What is particular to this one.</param>
    public void CountRemaining(OldRow row, string reason, string? detail = null)
    {
        if (options.AbandonsState(row.Key))
        {
            Interlocked.Increment(ref _abandoned);
            return;
        }

        lock (_gate)
        {
            var (count, example) = _reasons.GetValueOrDefault(reason, (0, detail is null ? row.Key : $"{row.Key} ({detail})"));
            _reasons[reason] = (count + 1, example);
            if (_listed.Count < MaxListedStates)
            {
                _listed[row.Key] = detail is null ? reason : $"{reason} ({detail})";
            }
        }
    }

    public GranaryMoveReport Report()
    {
        var remaining = _reasons.Take(MaxReasons).Select(static one =>
            $"{one.Value.Count} states remain, such as {one.Value.Example}. {one.Key} To leave such a state behind, " +
            $"{GranaryMoveOptions.RemedyOf("states/KEY")}, with its key or a prefix of it.");
        return new GranaryMoveReport
        {
            Moved = _moved,
            Changed = _changed,
            Abandoned = _abandoned,
            Remaining = _reasons.Values.Sum(static reason => reason.Count),
            RemainingStates = _listed,
            Problems = [.. Problems, .. remaining],
            Notes = Notes,
        };
    }
}
