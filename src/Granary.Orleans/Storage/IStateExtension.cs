using Granary.Client;
using Granary.Orleans.Batching;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Storage;

/// <summary>Adds operations to the txns that write and clear grain states.</summary>
internal interface IStateExtension
{
    /// <summary>Captures what belongs to a change, in the same turn that serializes the state. Returns null if nothing does.</summary>
    IFurtherOperations? Begin<T>(StateChange<T> change);

    /// <summary>Returns true if a later txn of the same call takes a write or a clear over, so that nothing is stored now.</summary>
    bool Defers<T>(StateChange<T> change) => false;

    /// <summary>Runs when a grain's state object has been replaced by the stored state, before the grain gets it.</summary>
    Task OnRead<T>(StateChange<T> read) => Task.CompletedTask;
}

/// <summary>What one extension adds to one change of a state.</summary>
internal interface IFurtherOperations
{
    /// <summary>Whether a second attempt with the same ETag must fail if the first has succeeded.</summary>
    bool MustHappenOnce { get; }

    Task<StoreWrite> Prepare(CancellationToken cancellationToken);

    /// <summary>Called if the txn has failed although the ETag matched. Returns true if it is worth repeating.</summary>
    Task<bool> ResolveConflict(CancellationToken cancellationToken);

    /// <param name="etag">The new ETag; null after a clear.</param>
    void OnStored(string? etag);
}

internal readonly record struct StateChange<T>(
    GranaryGrainStorage Storage, Bytes Key, string StateName, GrainId Grain, IGrainState<T> State, ChangeKind Kind);

internal enum ChangeKind
{
    Read,
    Write,
    Clear,

    /// <summary>A state from another provider is stored, which is not the grain's own doing.</summary>
    Move,

    /// <summary>An empty state is stored, only to be cleared next.</summary>
    Placeholder,
}
