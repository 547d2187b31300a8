namespace Granary.Grains.Usage;

/// <summary>A uniform random sample of a stream, of bounded size. Any thread may use it, without a lock.</summary>
/// <remarks>An item is created only if <see cref="TryPick"/> picks it, so the others cost an increment and a random number.</remarks>
/// <param name="capacity">The size of the sample.</param>
/// <param name="stride">Only one in this many items, at random, is a candidate. For a stream of known length, that avoids creating items that later ones replace.</param>
internal sealed class Reservoir<T>(int capacity, long stride = 1)
    where T : class
{
    private T?[]? _items;
    private long _seen;
    private long _candidates;

    /// <summary>The length of the stream.</summary>
    public long Seen => Interlocked.Read(ref _seen);

    /// <summary>Counts an item. If it is picked, the caller passes it to <see cref="Set"/>.</summary>
    public bool TryPick(out int slot)
    {
        Interlocked.Increment(ref _seen);
        slot = capacity;
        if (stride > 1 && Random.Shared.NextInt64(stride) != 0)
        {
            return false;
        }

        var candidates = Interlocked.Increment(ref _candidates);
        var position = candidates <= capacity ? candidates - 1 : Random.Shared.NextInt64(candidates);
        slot = (int)position;
        return position < capacity;
    }

    public void Set(int slot, T item) => Volatile.Write(ref LazyInitializer.EnsureInitialized(ref _items, () => new T?[capacity])[slot], item);

    public List<T> Read() => [.. _items?.OfType<T>() ?? []];

    /// <summary>Frees the items, and starts a new stream.</summary>
    public void Clear() => (_items, _seen, _candidates) = (null, 0, 0);

    /// <summary>Weighs the stream so far as if it had only the sampled items, so that later ones replace them.</summary>
    public void Age() => Interlocked.Exchange(ref _candidates, Math.Min(Interlocked.Read(ref _candidates), capacity));
}
