using Orleans;

namespace Granary.Orleans;

/// <summary>A grain that receives the changes of the keys that map to it. See <see cref="ImplicitGranarySubscriptionAttribute"/>.</summary>
[Alias("Granary.Orleans.IGranarySubscriber")]
public interface IGranarySubscriber : IGrainWithStringKey
{
    /// <summary>
    /// Receives changes in revision order. Delivery is at least once: after a silo or server failure changes may be repeated, so a handler
    /// that is not idempotent should store the last revision it processed. If the method throws or takes longer than ten minutes, the call
    /// is retried with a backoff of up to five seconds. Other grains do not wait for it.
    /// </summary>
    [Alias("OnChanges"), ResponseTimeout("00:10:00")]
    Task OnChangesAsync(GranaryChanges changes);
}
