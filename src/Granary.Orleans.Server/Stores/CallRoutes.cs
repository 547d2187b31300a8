using Granary.Replication.Roles;

namespace Granary.Orleans.Server.Stores;

/// <summary>Holds the current route of the application's calls. One monitor changes it, and any thread may read it.</summary>
internal sealed class CallRoutes
{
    private volatile CallRoute _current = new();
    private volatile SharedRounds? _reviews;

    public CallRoute Current => _current;

    /// <summary>Sets the check that chooses the route, or null while the silo cannot reach others.</summary>
    public void ReviewWith(Func<Task>? review) => _reviews = review is null ? null : new SharedRounds(review);

    /// <summary>Returns the current route after a check that has started after this call.</summary>
    public async Task<CallRoute> Review()
    {
        if (_reviews is { } reviews)
        {
            await reviews.Join().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return _current;
    }

    public Task Replace(CallRoute next) => Interlocked.Exchange(ref _current, next).MarkReplaced();
}
