using Orleans;

namespace Granary.Orleans.Tests;

/// <summary>Stores its grain key under the key that a change names in its value.</summary>
[ImplicitGranarySubscription("numbered/")]
public sealed class NumberedSubscriberGrain(IGranaryClient client) : Grain, IGrainWithIntegerKey, IGranarySubscriber
{
    public Task OnChangesAsync(GranaryChanges changes) => client.PutAsync(changes.Events[0].Value, $"{this.GetPrimaryKeyLong()}");
}
