using Granary.Orleans.Batching;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Storage;

/// <summary>Owns what a caller of the grain storage has not yet stored, and decides what else the txn of a state has.</summary>
internal interface IUnitOfWork
{
    /// <summary>Runs when a grain's state object has got the stored state, before the grain sees it.</summary>
    /// <exception cref="InvalidOperationException">The read has undone a change whose items are staged.</exception>
    Task OnRead<T>(GranaryGrainStorage storage, string name, IGrainState<T> memory);

    /// <summary>Writes or clears a state. Returns false if a handler's txn does that later.</summary>
    /// <param name="storage">The provider.</param>
    /// <param name="name">The name of the state.</param>
    /// <param name="memory">The grain's state object.</param>
    /// <param name="isClear">Whether the state is deleted.</param>
    /// <param name="part">A write of the caller's own, which joins the txn.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    Task<bool> Store<T>(
        GranaryGrainStorage storage, string name, IGrainState<T> memory, bool isClear, StoreWrite? part,
        CancellationToken cancellationToken);
}

/// <summary>Returns the unit for a call of the grain storage.</summary>
/// <param name="grain">The grain whose state it is.</param>
/// <param name="memory">The state object of a write; null for a read.</param>
/// <param name="stored">The type of the state.</param>
internal delegate IUnitOfWork UnitSource(GrainId grain, object? memory, Type stored);
