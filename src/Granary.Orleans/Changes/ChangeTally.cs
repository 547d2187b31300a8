namespace Granary.Orleans.Changes;

/// <summary>Collects the result of an update or a clear. It is thread-safe.</summary>
internal sealed class ChangeTally<TState>
{
    private const int MaxFailures = 1000;
    private const int MaxSamples = 10;

    private readonly Lock _gate = new();
    private readonly List<ChangeFailure> _failures = [];
    private readonly List<StateDifference<TState>> _samples = [];
    private long _changed;
    private long _unchanged;
    private long _failed;

    public ChangeCounts Counts => new(Volatile.Read(ref _changed), Volatile.Read(ref _unchanged), Volatile.Read(ref _failed));

    public ChangeResult<TState> Result => new(Counts, _failures, _samples);

    public void AddUnchanged() => Interlocked.Increment(ref _unchanged);

    /// <param name="describe">Null unless it is a dry run.</param>
    public void AddChanged(Func<StateDifference<TState>>? describe)
    {
        if (Interlocked.Increment(ref _changed) <= MaxSamples && describe?.Invoke() is { } sample)
        {
            lock (_gate)
            {
                _samples.Add(sample);
            }
        }
    }

    public void AddFailure(ChangeFailure failure)
    {
        if (Interlocked.Increment(ref _failed) <= MaxFailures)
        {
            lock (_gate)
            {
                _failures.Add(failure);
            }
        }
    }
}
