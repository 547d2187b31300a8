using Granary.Client;
using Granary.Streams;
using Orleans.Streams;

namespace Granary.TestShop;

/// <summary>Follows the keys under <c>prices/</c>. Each method returns the result of <see cref="Describe"/>.</summary>
internal interface IPriceListGrain : IGrainWithStringKey
{
    Task<string> Follow();

    /// <summary>Moves the subscription back to its first commit.</summary>
    Task<string> Rewind();

    Task<string> Unfollow();

    /// <summary>Describes the stored handle and token, and counts the grain's subscriptions.</summary>
    Task<string> Describe();
}

/// <summary>Puts <c>listed/KEY</c> for each key. It resumes and unsubscribes only through the handle in its state.</summary>
internal sealed class PriceListGrain([PersistentState("prices")] IPersistentState<PriceListState> list, IGranaryClient store)
    : Grain, IPriceListGrain
{
    private IAsyncStream<Commit> Prices =>
        this.GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>(CommitStream.OfPrefix("prices/"));

    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        if (list.State.Handle is { } handle)
        {
            list.State.Handle = await handle.ResumeAsync(Receive);
        }
    }

    public async Task<string> Follow() => await Save(await Prices.SubscribeAsync(Receive));

    public async Task<string> Rewind() => await Save(await list.State.Handle!.ResumeAsync(Receive, list.State.First));

    public async Task<string> Unfollow()
    {
        await list.State.Handle!.UnsubscribeAsync();
        return await Save(handle: null);
    }

    public async Task<string> Describe() =>
        $"{(await Prices.GetAllSubscriptionHandles()).Count} subscribed, handle [{list.State.Handle}], first [{list.State.First}]";

    private async Task<string> Save(StreamSubscriptionHandle<Commit>? handle)
    {
        list.State.Handle = handle;
        await list.WriteStateAsync();
        return await Describe();
    }

    private async Task Receive(Commit commit, StreamSequenceToken? token)
    {
        if (list.State.First is null)
        {
            list.State.First = token;
            await list.WriteStateAsync();
        }

        await Task.WhenAll(commit.Events.Select(change => store.PutAsync($"listed/{change.Kv.Key.ToStringUtf8()}", "")));
    }
}

/// <summary>Both members have abstract types, so the JSON names the type and the assembly of their values.</summary>
[GenerateSerializer]
internal sealed class PriceListState
{
    [Id(0)]
    public StreamSubscriptionHandle<Commit>? Handle { get; set; }

    [Id(1)]
    public StreamSequenceToken? First { get; set; }
}
