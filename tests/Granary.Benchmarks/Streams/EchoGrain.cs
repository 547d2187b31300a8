using Granary.Client;
using Granary.Streams;
using Orleans;
using Orleans.Placement;
using Orleans.Runtime;
using Orleans.Streams;
using Orleans.Streams.Core;

namespace Granary.Benchmarks.Streams;

internal interface IEchoGrain : IGrainWithIntegerKey
{
    Task Subscribe();
}

/// <summary>Responds to a put of <c>ping</c> with a put of <c>echo/VALUE/N</c>, whose value is the name of its member.</summary>
[RandomPlacement]
internal sealed class EchoGrain(IGranaryClient store, ILocalSiloDetails silo) : Grain, IEchoGrain, IStreamSubscriptionObserver
{
    public Task Subscribe() => this.GetStreamProvider(CommitStream.ProviderName)
        .GetStream<Commit>(CommitStream.OfKey("ping"))
        .SubscribeAsync(Echo, new RevisionToken(1));

    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => handleFactory.Create<Commit>().ResumeAsync(Echo);

    private async Task Echo(Commit commit, StreamSequenceToken? token) =>
        await store.PutAsync($"echo/{commit.Events[0].Kv.Value.ToStringUtf8()}/{this.GetPrimaryKeyLong()}", silo.Name);
}
