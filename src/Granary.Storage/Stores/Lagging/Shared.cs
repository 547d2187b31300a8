namespace Granary.Storage.Stores.Lagging;

/// <summary>A value with several holders, of which its maker is the first. It is freed when the last one lets go.</summary>
internal sealed class Shared<T>(T value, Action<T> free)
{
    private int _holders = 1;

    public T Value => value;

    /// <summary>Adds a holder. Only a holder may call it.</summary>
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
