using Granary.Client;

namespace Granary.Orleans.Queries;

/// <summary>The results of a query in the order of their states' keys, which no write changes.</summary>
internal interface IStateSelection
{
    /// <summary>Tells this source from others, also in another release of the application.</summary>
    string Identity { get; }

    /// <summary>Lists keys after a position. Each state that matches during the whole enumeration is among them.</summary>
    IAsyncEnumerable<Bytes> Candidates(KeyRange range, Bytes after, CancellationToken cancellationToken);

    /// <summary>Whether what is stored with a type can be a result.</summary>
    bool MayHave(Type stored) => true;

    /// <summary>Whether the state of a candidate is a result.</summary>
    /// <exception cref="ArgumentException">The index cannot take the state.</exception>
    bool Matches(KeyRange range, Bytes key, object? stored);
}

/// <summary>An update or a clear of a query's results.</summary>
/// <param name="Source">The query's source.</param>
/// <param name="Range">Its range.</param>
/// <param name="Options">The caller's options.</param>
internal sealed record StateChange<TState>(IStateSource<TState> Source, KeyRange Range, ChangeOptions Options)
{
    /// <summary>Null for a clear, which can be repeated without a record.</summary>
    public string? Name { get; init; }

    /// <summary>Null for a clear.</summary>
    public Func<TState, TState>? Update { get; init; }

    public bool IncludesMessages => Update is null && Options is ClearOptions { IncludesMessages: true };
}

/// <summary>Updates and clears the results of queries.</summary>
internal interface IStateChanges
{
    Task<ChangeResult<TState>> Run<TState>(StateChange<TState> change, CancellationToken cancellationToken);

    /// <summary>Returns whether an update had that name.</summary>
    Task<bool> Forget(string name, CancellationToken cancellationToken);
}
