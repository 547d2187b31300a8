using Orleans;

namespace Granary.Orleans.Tests;

/// <summary>Stores its grain key under the key that a change names in its value.</summary>
[ImplicitGranarySubscription("guid/")]
public sealed class GuidSubscriberGrain(IGranaryClient client) : Grain, IGrainWithGuidKey, IGranarySubscriber
{
    public Task OnChangesAsync(GranaryChanges changes) => client.PutAsync(changes.Events[0].Value, $"{this.GetPrimaryKey()}");
}
