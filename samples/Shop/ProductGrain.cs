using Granary.Streams;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Samples.Shop;

internal interface IProductGrain : IGrainWithStringKey
{
    /// <summary>Returns the prices by the revision that set each. A deleted price is empty.</summary>
    Task<Dictionary<long, string>> PriceHistory();
}

/// <summary>Records each change of the key <c>prices/PRODUCT</c>, whether the shop or another client has made it.</summary>
[ImplicitStreamSubscription(CommitStream.KeysUnder + Prefix)]
internal sealed class ProductGrain : SavingGrain<Dictionary<long, string>>, IProductGrain, IStreamSubscriptionObserver
{
    public const string Prefix = "prices/";

    public Task<Dictionary<long, string>> PriceHistory() => Task.FromResult(State);

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<Commit>().ResumeAsync(Record);

    private Task Record(Commit commit, StreamSequenceToken? token)
    {
        foreach (var change in commit.Events)
        {
            State[change.Kv.ModRevision] = change.Kv.Value.ToStringUtf8();
        }

        return Save();
    }
}
