using Granary.Client;
using Granary.Streams.Delivery;
using Granary.Streams.Registry;
using Granary.Streams.Remote;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Streams;

/// <summary>Delivers the changes of a store elsewhere to the application's grains, with a new agent after each reset of it.</summary>
internal sealed class RemoteDelivery(
    ClientStreamStore store, ImplicitBindings bindings, IServiceProvider services, ILogger<RemoteDelivery> logger)
    : KeyDelivery(services.GetRequiredService<DeliveryChoice>(), logger)
{
    private readonly SubscriptionRegistry _registry = ActivatorUtilities.CreateInstance<SubscriptionRegistry>(services, store);
    private readonly SubscriptionMetrics _metrics = ActivatorUtilities.CreateInstance<SubscriptionMetrics>(services);

    // The explicit subscriptions from before a reset, until that is recorded.
    private Subscription[]? _beforeReset;

    /// <summary>The latest agent; null until the first has started.</summary>
    public DeliveryAgent? Agent { get; private set; }

    protected override Task RecordStarts(CancellationToken cancellationToken) =>
        StartRetries.Run(() => Prepare(isStart: true, cancellationToken), logger, retryTime: null, cancellationToken);

    private async Task Prepare(bool isStart, CancellationToken cancellationToken)
    {
        await store.ChooseKeys(cancellationToken);
        if (isStart && await store.FindRestore(cancellationToken) is { } restored)
        {
            await _registry.RecordReset(restored, cancellationToken);
        }

        var checkpoints = Create<CheckpointStore>(store, Create<ClientSource>(store.Keys));
        foreach (var binding in bindings.All)
        {
            await checkpoints.StartOf(binding, cancellationToken);
        }
    }

    protected override async Task Deliver(CancellationToken stopping)
    {
        try
        {
            if (_beforeReset is not null)
            {
                await RecordReset(_beforeReset, stopping);
                _beforeReset = null;
            }

            await RunAgent(stopping);
        }
        catch (StoreResetException)
        {
            _beforeReset = Agent!.ListSubscriptions();
        }
    }

    // The reset is reported to the subscriptions that exist before its record, so those that the store has lost come first.
    private async Task RecordReset(Subscription[] subscriptions, CancellationToken cancellationToken)
    {
        await Prepare(isStart: false, cancellationToken);
        foreach (var chunk in subscriptions.Chunk(PartitionId.Count))
        {
            await _registry.Restore(chunk.Select(static one => one with { Start = 1 }), cancellationToken);
        }

        await _registry.RecordReset(cancellationToken);
    }

    private async Task RunAgent(CancellationToken cancellationToken)
    {
        var source = Create<ClientSource>(store.Keys);
        var delivery = Create<DeliveryServices>(source, _metrics);
        using var agent = new DeliveryAgent(
            Create<PartitionOwnership>(store), _registry, Create<CheckpointStore>(store, source), bindings, delivery);

        // The agent needs the checkpoints until it has written its last ones.
        using var following = new CancellationTokenSource();
        try
        {
            await source.FollowCheckpoints(following.Token).WaitAsync(cancellationToken);
            await agent.StartAsync(cancellationToken);
            Agent = services.GetRequiredService<SubscriptionHealthCheck>().Agent = agent;
            Create<ReportWriter>(store.Keys, agent).Run(following.Token).Ignore();
            await agent.ExecuteTask!;
        }
        finally
        {
            await following.CancelAsync();
        }
    }

    // The silo's own services of these types may be those of another store.
    private T Create<T>(params object[] parts) => ActivatorUtilities.CreateInstance<T>(services, parts);
}
