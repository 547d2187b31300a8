using Granary.Client;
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
/// <remarks>In the fixtures, one subscription of an earlier kind has both. These two take over its checkpoint.</remarks>
[ImplicitStreamSubscription(CommitStream.KeysUnder + "orders/")]
[ImplicitStreamSubscription(CommitStream.PrefixesUnder + "orders/")]
internal sealed class InvoiceGrain(IGranaryClient store) : Grain, IGrainWithStringKey, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<Commit>().ResumeAsync(Receive);

    private Task Receive(Commit commit, StreamSequenceToken? token) =>
        Task.WhenAll(commit.Events.Select(change => Record(change.Kv.Key.ToStringUtf8())));

    private Task<PutResult> Record(string key)
    {
        var order = this.GetPrimaryKeyString();
        return store.PutAsync(key == $"orders/{order}" ? $"billed/{order}" : $"amended/{order}", "");
    }
}
