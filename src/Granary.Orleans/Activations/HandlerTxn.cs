using Granary.Orleans.Batching;
using Granary.Orleans.Indexes;
using Orleans.Core;

namespace Granary.Orleans.Activations;

/// <summary>The one txn of a handler's batch. It knows whether the items have changed the state, cleared it or left it alone.</summary>
/// <remarks>
/// Invariant: a batch has the result that its items would have one by one. So it ends with any item whose own txn could have another
/// outcome, or change what the next item sees: one that creates or clears the state, changes a unique value, or makes the state expire.
/// </remarks>
internal sealed class HandlerTxn
{
    private readonly UnitOfWork _unit;
    private readonly TrackedState _state;
    private readonly IStorage _storage;
    private readonly TimeProvider _clock;
    private readonly bool _existed;
    private readonly IndexedValues? _indexed;

    // A handler need not write, so only a comparison shows that it has changed a state that does not exist.
    private byte[]? _blank;

    public HandlerTxn(UnitOfWork unit, TrackedState state, IStorage storage, GrainCall call, TimeProvider clock)
    {
        (_unit, _state, _storage, _clock, Call) = (unit, state, storage, clock, call);
        _existed = state.Exists;
        EarlierItems = unit.Items?.All.Count ?? 0;

        // Items that earlier calls have staged belong to a change, which this txn then stores too.
        _blank = _existed || EarlierItems > 0 ? null : state.Serialize().ToArray();
        _indexed = state.Indexed.ETag == state.ETag ? state.Indexed.Values : null;
    }

    public GrainCall Call { get; }

    /// <summary>How many staged items do not belong to the item that is being handled.</summary>
    public int EarlierItems { get; private set; }

    /// <summary>Null while the handler runs.</summary>
    public StoreWrite? Acknowledgement { get; private set; }

    public bool IsStored { get; set; }

    /// <summary>Takes the handler's own write or clear over.</summary>
    public void Defer(TrackedState state, bool isClear)
    {
        if (state != _state)
        {
            throw new InvalidOperationException($"An IQueueHandler can change only its one state, and '{state.Name}' is another.");
        }

        if (isClear)
        {
            state.Reset();
        }

        state.Exists = !isClear;
        _blank = isClear ? state.Serialize().ToArray() : null;
    }

    /// <summary>Returns whether another item may share the txn.</summary>
    /// <exception cref="ArgumentException">An index cannot take what the item has made of the state.</exception>
    public bool EndItem()
    {
        EarlierItems = _unit.Items?.All.Count ?? 0;
        _state.Exists = _blank is null || !_state.Serialize().Span.SequenceEqual(_blank);
        if (!_state.Exists)
        {
            return !_existed;
        }

        var indexed = _state.Rules.ValuesOf(_state.Content, _state.Grain);
        var keepsClaims = indexed is null || indexed.HasClaimsOf(_indexed);
        var hasExpired = _state.StoredExpiry <= _clock.GetUtcNow();
        return _existed && keepsClaims && !hasExpired;
    }

    /// <summary>Stores the outcome through Orleans, which traces it and passes it to any wrapper of the provider.</summary>
    public Task Commit(StoreWrite acknowledgement)
    {
        Acknowledgement = acknowledgement;
        if (_state.Exists)
        {
            return _storage.WriteStateAsync();
        }

        // If the state stays missing, the txn only requires that, and a wrapper must not see a clear.
        return _existed ? _storage.ClearStateAsync() : _unit.Store(_state, isClear: true, part: null, CancellationToken.None);
    }
}
