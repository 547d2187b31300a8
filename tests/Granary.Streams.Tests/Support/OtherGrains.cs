using Orleans.Concurrency;
using Orleans.Streams.Core;

namespace Granary.Streams.Tests.Support;

internal interface IGuidGrain : IGrainWithGuidKey;

internal interface INumberGrain : IGrainWithIntegerKey;

internal interface IWorkerGrain : IGrainWithStringKey
{
    Task Subscribe(long? from);
}

[ImplicitStreamSubscription(CommitStream.KeysUnder + "guids/")]
internal sealed class GuidGrain(Func<string, Script> scripts) : Grain, IGuidGrain, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        scripts($"{this.GetPrimaryKey()}").OnSubscribed(handleFactory.Create<Commit>());
}

[ImplicitStreamSubscription(CommitStream.PrefixesUnder + "numbers/")]
internal sealed class NumberGrain(Func<string, Script> scripts) : Grain, INumberGrain, IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) =>
        scripts($"{this.GetPrimaryKeyLong()}").OnSubscribed(handleFactory.Create<Commit>());
}

[StatelessWorker]
internal class PlainWorkerGrain(Func<string, Script> scripts) : Grain, IWorkerGrain
{
    protected Script Script => scripts(this.GetPrimaryKeyString());

    public Task Subscribe(long? from) =>
        SiloTest.StreamOf(this, "a/").SubscribeAsync(Script.Recorder, from is { } start ? new RevisionToken(start) : null);
}

internal sealed class ObservingWorkerGrain(Func<string, Script> scripts) : PlainWorkerGrain(scripts), IStreamSubscriptionObserver
{
    public Task OnSubscribed(IStreamSubscriptionHandleFactory handleFactory) => Script.OnSubscribed(handleFactory.Create<Commit>());
}
