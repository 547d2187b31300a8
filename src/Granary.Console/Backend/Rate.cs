namespace Granary.WebConsole;

/// <summary>The growth rate of a counter.</summary>
/// <param name="count">The count.</param>
internal sealed class Rate(Func<long> count)
{
    private long _before;

    /// <summary>The rate per second since the previous call; NaN if no time has passed.</summary>
    public float Next(TimeSpan elapsed)
    {
        var now = count();
        var added = now - _before;
        _before = now;
        return elapsed > TimeSpan.Zero ? (float)(added / elapsed.TotalSeconds) : float.NaN;
    }
}
