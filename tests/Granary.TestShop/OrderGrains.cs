using Granary.Client;
using Granary.Orleans;
using Granary.Streams;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.TestShop;

/// <summary>Puts <c>shipped/ID</c> for <c>orders/ID</c>, through a durable stream subscription.</summary>
[ImplicitStreamSubscription(CommitStream.KeysUnder + "orders/")]
internal sealed class ShipmentGrain(IGranaryClient store) : Grain, IGrainWithStringKey, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<Commit>().ResumeAsync(
        (Commit _, StreamSequenceToken? _) => store.PutAsync($"shipped/{this.GetPrimaryKeyString()}", ""));
}

/// <summary>Puts <c>billed/ID</c> for <c>orders/ID</c>, and <c>amended/ID</c> for the keys below it.</summary>
[ImplicitGranarySubscription("orders/")]
internal sealed class InvoiceGrain(IGranaryClient store) : Grain, IGranarySubscriber
{
    public Task OnChangesAsync(GranaryChanges changes) => Task.WhenAll(changes.Events.Select(change => Record(change.Key.ToString())));

    private Task Record(string key)
    {
        var order = this.GetPrimaryKeyString();
        return store.PutAsync(key == $"orders/{order}" ? $"billed/{order}" : $"amended/{order}", "");
    }
}
