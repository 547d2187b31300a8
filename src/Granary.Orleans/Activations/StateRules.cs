using Granary.Orleans.Expiry;
using Granary.Orleans.Indexes;
using Orleans.Runtime;

namespace Granary.Orleans.Activations;

/// <summary>The indexes and the expiries that may cover what is stored with one type.</summary>
internal sealed record StateRules(StateIndex[] Indexes, StateExpiry[] Expiries)
{
    public DateTimeOffset? ExpiryOf(object? content) => Expiries is [] ? null : Expiries.Min(expiry => expiry.TimeOf(content));

    /// <summary>Returns null if no index covers the type.</summary>
    /// <exception cref="ArgumentException">The indexes cannot take the state.</exception>
    public IndexedValues? ValuesOf(object? content, GrainId grain) => Indexes is [] ? null : IndexedValues.Of(Indexes, content, grain);
}
