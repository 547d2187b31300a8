namespace Granary.Storage.Scans;

/// <summary>Sets the <see cref="ReadMode"/> of the current thread until it is disposed.</summary>
/// <remarks>The mode belongs to the thread, because all readers share one view, and a scan moves between threads.</remarks>
public readonly ref struct ReadScope : IDisposable
{
    private readonly ReadMode _previous;

    public ReadScope(ReadMode mode)
    {
        _previous = Mode;
        Mode = mode;
    }

    /// <summary>The mode of the current thread.</summary>
    [field: ThreadStatic]
    public static ReadMode Mode { get; private set; }

    public void Dispose() => Mode = _previous;
}
