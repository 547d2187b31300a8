using Granary.Orleans.Moving.Listing;

namespace Granary.Orleans.Moving;

/// <summary>What the way back must write to one old grain storage.</summary>
/// <param name="storages">The providers.</param>
/// <param name="states">Null if the old provider's keys are unknown. Then every state is compared through the provider.</param>
internal sealed class CopyBackPlan(StoragePair storages, OldStates? states)
{
    // By the hash of the row in which the old provider would store it.
    private readonly Dictionary<UInt128, (UInt128 Value, bool IsSettled)> _own = [];

    public StoragePair Storages => storages;

    public OldStates? States => states;

    /// <summary>The rows whose states were cleared without a tombstone.</summary>
    public List<OldRow> Surplus { get; } = [];

    public bool HasChanges => states is null || _own.Values.Any(static state => !state.IsSettled);

    /// <summary>Returns the hash of the value that Granary has for a row, or null.</summary>
    public UInt128? ValueOf(string row) => _own.TryGetValue(Hashes.Of(row), out var state) ? state.Value : null;

    public void Add(string row, UInt128 value) => _own[Hashes.Of(row)] = (value, IsSettled: false);

    /// <summary>Records that the old provider has the row's value.</summary>
    public void Settle(string row) => _own[Hashes.Of(row)] = (ValueOf(row)!.Value, IsSettled: true);

    /// <summary>Whether a tombstone applies. It does not if its state or another with that row exists.</summary>
    public bool Clears(StoredState tombstone) => states is null || ValueOf(states.RowOf(tombstone.Name, tombstone.Grain)) is null;

    /// <summary>Whether the old provider is not known to have a state's value.</summary>
    public bool Differs(StoredState state) =>
        states is null || !_own.GetValueOrDefault(Hashes.Of(states.RowOf(state.Name, state.Grain))).IsSettled;

    /// <summary>Whether a state must be copied. Of equal states that share a row, only the first is. It is not thread-safe.</summary>
    public bool Copies(StoredState state)
    {
        if (states?.RowOf(state.Name, state.Grain) is not { } row || !_own.TryGetValue(Hashes.Of(row), out var known))
        {
            return true;
        }

        Settle(row);
        return !known.IsSettled;
    }
}
