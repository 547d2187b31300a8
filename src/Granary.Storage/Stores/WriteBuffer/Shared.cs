namespace Granary.Storage.Stores.WriteBuffer;

/// <summary>
/// A reference-counted value. Its creator holds the first reference; releasing the last one frees the value.
/// </summary>
internal sealed class Shared<T>(T value, Action<T> free)
{
    private int _holders = 1;

    public T Value => value;

    /// <summary>Adds a reference. The caller must already hold one.</summary>
    public Shared<T> Hold()
    {
        Interlocked.Increment(ref _holders);
        return this;
    }

    public void Release()
    {
        if (Interlocked.Decrement(ref _holders) == 0)
        {
            free(value);
        }
    }
}
