using Granary.Client;
using Granary.Platform;
using Granary.Streams.Delivery;
using Granary.Streams.Registry;
using Granary.Streams.Remote;

namespace Granary.Orleans.Server.KeyStreams;

/// <summary>Delivers the changes of a store elsewhere to the application's grains, with a new agent after each reset of it.</summary>
internal sealed partial class RemoteDelivery(
    ClientStreamStore store,
    SubscriptionRegistry registry,
    ImplicitBindings bindings,
    RunningAgent running,
    IServiceProvider services,
    ILogger<RemoteDelivery> logger) : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(100), TimeSpan.FromSeconds(5));

    private readonly CancellationTokenSource _stopping = new();
    private Task _delivering = Task.CompletedTask;

    public void Participate(ISiloLifecycle lifecycle)
    {
        lifecycle.Subscribe(nameof(RemoteDelivery), ServiceLifecycleStage.ApplicationServices - 1, AwaitStore);
        lifecycle.Subscribe(nameof(RemoteDelivery), ServiceLifecycleStage.Active, Start, Stop);
    }

    public void Dispose() => _stopping.Cancel();

    [LoggerMessage(1, LogLevel.Warning, "Cannot deliver the subscriptions to keys; retrying.")]
    private static partial void LogFailed(ILogger logger, Exception exception);

    private Task<bool> AwaitStore(CancellationToken cancellationToken) =>
        StartRetries.Run(() => Prepare(cancellationToken), StartRetries.IsOutageOrShortage, logger, cancellationToken);

    // New implicit subscriptions start before a startup task or a grain of this silo can write.
    private async Task<bool> Prepare(CancellationToken cancellationToken)
    {
        await store.ChooseKeys(cancellationToken);
        var checkpoints = ActivatorUtilities.CreateInstance<CheckpointStore>(services);
        foreach (var binding in bindings.All)
        {
            await checkpoints.StartOf(binding, cancellationToken);
        }

        return true;
    }

    private Task Start(CancellationToken cancellationToken)
    {
        _delivering = Task.Run(() => Run(_stopping.Token), CancellationToken.None);
        return Task.CompletedTask;
    }

    private async Task Stop(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync();
        await _delivering.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task Run(CancellationToken cancellationToken)
    {
        // The explicit subscriptions from before a reset, until that is recorded.
        Subscription[]? beforeReset = null;
        for (var failures = 1; !cancellationToken.IsCancellationRequested; failures++)
        {
            try
            {
                if (beforeReset is not null)
                {
                    await RecordReset(beforeReset, cancellationToken);
                    beforeReset = null;
                }

                await Deliver(cancellationToken);
            }
            catch (StoreResetException)
            {
                beforeReset = running.Agent!.ListSubscriptions();
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                LogFailed(logger, exception);
                await Task.Delay(Delays.After(failures), cancellationToken);
            }
        }
    }

    // The reset is reported to the subscriptions that exist before its record, so those that the store has lost come first.
    private async Task RecordReset(Subscription[] subscriptions, CancellationToken cancellationToken)
    {
        await Prepare(cancellationToken);
        foreach (var chunk in subscriptions.Chunk(PartitionId.Count))
        {
            await registry.Restore(chunk.Select(static one => one with { Start = 1 }), cancellationToken);
        }

        await registry.RecordReset(cancellationToken);
    }

    private async Task Deliver(CancellationToken cancellationToken)
    {
        var source = ActivatorUtilities.CreateInstance<ClientSource>(services, store.Keys);
        using var agent = ActivatorUtilities.CreateInstance<DeliveryAgent>(
            services,
            ActivatorUtilities.CreateInstance<CheckpointStore>(services, source),
            ActivatorUtilities.CreateInstance<DeliveryServices>(services, source));

        // The agent needs the checkpoints until it has written its last ones.
        using var following = new CancellationTokenSource();
        try
        {
            await source.FollowCheckpoints(following.Token).WaitAsync(cancellationToken);
            await agent.StartAsync(cancellationToken);
            running.Agent = agent;
            await agent.ExecuteTask!;
        }
        finally
        {
            await following.CancelAsync();
        }
    }
}
