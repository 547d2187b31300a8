namespace Granary.Orleans.Batching;

/// <summary>A token that is canceled when all of several others are.</summary>
internal sealed class SharedCancellation : IDisposable
{
    private readonly CancellationTokenSource _source = new();
    private readonly List<CancellationTokenRegistration> _registrations;
    private int _remaining;

    public SharedCancellation(List<CancellationToken> tokens)
    {
        _remaining = tokens.Count;
        Action<object?> onCanceled = OnCanceled;
        _registrations = tokens.ConvertAll(token => token.UnsafeRegister(onCanceled, state: null));
    }

    public CancellationToken Token => _source.Token;

    public void Dispose()
    {
        _registrations.ForEach(static registration => registration.Dispose());
        _source.Dispose();
    }

    private void OnCanceled(object? state)
    {
        if (Interlocked.Decrement(ref _remaining) == 0)
        {
            _source.Cancel();
        }
    }
}
