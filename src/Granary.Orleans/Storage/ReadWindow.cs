namespace Granary.Orleans.Storage;

/// <summary>Decides how many states to read at once. Their keys do not show their sizes, so it goes by the last ones.</summary>
internal sealed class ReadWindow
{
    private const int MaxCount = 256;
    private const int MaxBytes = 8 << 20;

    public int Count { get; private set; } = 16;

    /// <param name="largestBytes">The size of the largest state of the last read.</param>
    public void Adapt(int largestBytes) => Count = Math.Clamp(MaxBytes / Math.Max(1, largestBytes), 2, Math.Min(MaxCount, 4 * Count));
}
