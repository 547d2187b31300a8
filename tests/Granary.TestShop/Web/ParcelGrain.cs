using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.TestShop.Web;

public interface IParcelGrain : IGrainWithStringKey
{
    /// <summary>Returns how many consecutive numbers have arrived; -1 if one has overtaken its predecessor.</summary>
    Task<int> Count();
}

[ImplicitStreamSubscription(Namespace)]
internal sealed class ParcelGrain([PersistentState("parcels")] IPersistentState<int> count)
    : Grain, IParcelGrain, IStreamSubscriptionObserver
{
    public const string Namespace = "parcels";

    public async Task<int> Count()
    {
        await count.ReadStateAsync();
        return count.State;
    }

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<int>().ResumeAsync(Receive);

    private async Task Receive(int number, StreamSequenceToken? token)
    {
        DeliveryHold.ThrowIfSet();
        if (number >= await Count())
        {
            count.State = number == count.State ? number + 1 : -1;
            await count.WriteStateAsync();
        }
    }
}
