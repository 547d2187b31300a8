using Granary.Client;
using Granary.Orleans;
using Granary.Streams;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.TestShop.Web;

internal interface ICourierGrain : IGrainWithStringKey
{
    /// <summary>Subscribes explicitly to its queue stream of stops, and to the keys under <c>addresses/</c>.</summary>
    Task Subscribe();

    /// <summary>Publishes a stop to its own stream.</summary>
    Task Dispatch(string stop);
}

/// <summary>Puts <c>visited/STOP</c> for each stop except <c>nowhere</c>, which it rejects, and <c>noted/KEY</c> for each key.</summary>
internal sealed class CourierGrain(IGranaryClient store) : Grain, ICourierGrain, IStreamSubscriptionObserver
{
    private IAsyncStream<string> Stops =>
        this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<string>("stops", this.GetPrimaryKeyString());

    public async Task Subscribe()
    {
        await Stops.SubscribeAsync(Visit);
        await this.GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>(CommitStream.OfPrefix("addresses/")).SubscribeAsync(Note);
    }

    public Task Dispatch(string stop) => Stops.OnNextAsync(stop);

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.ProviderName == CommitStream.ProviderName
        ? handleFactory.Create<Commit>().ResumeAsync(Note)
        : handleFactory.Create<string>().ResumeAsync(Visit);

    private Task Visit(string stop, StreamSequenceToken? token)
    {
        DeliveryHold.ThrowIfSet();
        return stop == "nowhere"
            ? throw new InvalidOperationException("The courier cannot find this stop.")
            : store.PutAsync($"visited/{stop}", "");
    }

    private Task Note(Commit commit, StreamSequenceToken? token) =>
        Task.WhenAll(commit.Events.Select(change => store.PutAsync($"noted/{change.Kv.Key.ToStringUtf8()}", "")));
}
