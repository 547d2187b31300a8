using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>
/// A grain whose items from queue streams each take effect exactly once. Granary stores the grain's state, its outbox, its index entries
/// and the acknowledgement of the item in one txn.
/// </summary>
/// <remarks>
/// The grain has one state, in Granary's grain storage, and is not reentrant. Implement this for each type of item. If the handler or the
/// write fails, the activation ends without storing anything, and a new one gets the item again.
/// </remarks>
/// <example>
/// <code>
/// [ImplicitStreamSubscription("payments")]
/// class TillGrain : Grain&lt;decimal&gt;, IGrainWithStringKey, IQueueHandler&lt;Payment&gt;
/// {
///     public async Task HandleAsync(Payment payment, StreamId stream) =&gt; State += payment.Amount;
/// }
/// </code>
/// </example>
public interface IQueueHandler<TItem>
{
    /// <summary>Changes the state, and stages items in the <see cref="GranaryOutbox"/>. Any other effect can be repeated.</summary>
    /// <remarks>Waiting items share a write. A <c>ClearStateAsync</c> or <c>WriteStateAsync</c> here becomes a part of it.</remarks>
    Task HandleAsync(TItem item, StreamId stream);
}
