using Orleans.Streams;

namespace Granary.Streams.Tests;

/// <summary>Subscriptions that would not do what their author expects.</summary>
public sealed class MisuseTests : SiloTest
{
    [Fact]
    public async Task A_stream_that_does_not_exist_is_refused_with_the_names_of_those_that_do()
    {
        await Start();
        var refused = await Assert.ThrowsAsync<ArgumentException>(() => In("g", static grain =>
            grain.GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>("orders", "1").SubscribeAsync(new Recorder())));
        Assert.Contains("CommitStream.OfKey or CommitStream.OfPrefix", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stateless_worker_subscribes_only_as_Orleans_allows()
    {
        await Start();
        var plain = Cluster.Client.GetGrain<IWorkerGrain>("w", typeof(PlainWorkerGrain).FullName);
        var observing = Cluster.Client.GetGrain<IWorkerGrain>("w", typeof(ObservingWorkerGrain).FullName);
        var refused = await Assert.ThrowsAsync<InvalidOperationException>(() => plain.Subscribe(from: null));
        Assert.Contains("GetGranaryStream", refused.Message, StringComparison.Ordinal);
        await Assert.ThrowsAsync<InvalidOperationException>(() => observing.Subscribe(from: 1));

        await observing.Subscribe(from: null);
        Store.Put("a/1");
        await ScriptOf("w").Recorder.Receives("a/1");
        Assert.Equal(1, Warnings.CountOf("GetGranaryStream"));
    }
}
