namespace Granary.Hosting.Lifetime;

/// <summary>Releases resources in the reverse order of their acquisition. A release that throws does not prevent the others.</summary>
internal sealed class ResourceStack : IAsyncDisposable
{
    private readonly Stack<Func<ValueTask>> _releases = new();

    public T Add<T>(T resource)
        where T : IDisposable
    {
        Defer(resource.Dispose);
        return resource;
    }

    /// <summary>Adds a stack whose resources can be released earlier, such as those of an attempt that may be repeated.</summary>
    public ResourceStack AddScope()
    {
        var scope = new ResourceStack();
        DeferAsync(scope.DisposeAsync);
        return scope;
    }

    public void Defer(Action release) => DeferAsync(() =>
    {
        release();
        return default;
    });

    public void DeferAsync(Func<ValueTask> release) => _releases.Push(release);

    public async ValueTask DisposeAsync()
    {
        if (_releases.TryPop(out var release))
        {
            try
            {
                await release();
            }
            finally
            {
                await DisposeAsync();
            }
        }
    }
}
