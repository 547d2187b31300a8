using Google.Protobuf;
using Granary.Hosting.Engines;
using Granary.Orleans.Server.Deployments;
using Granary.Orleans.Server.Stores;
using Granary.Orleans.Streams;
using Granary.Streams.Delivery;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Subscribers;

namespace Granary.Orleans.Server.KeyStreams;

/// <summary>Delivers the changes of this process's replica to the application's grains, with an agent for each run of the server.</summary>
internal sealed partial class ReplicaDelivery(
    ApplicationStore store, ClientStreamStore keys, ImplicitBindings bindings, IServiceProvider services, ILogger<ReplicaDelivery> logger)
    : KeyDelivery(services.GetRequiredService<DeliveryChoice>(), logger)
{
    public static void AddTo(IServiceCollection services) => services
        .AddSingleton<ClientStreamStore, RelayedStreamStore>()
        .AddSingleton<ReplicaDelivery>()
        .AddSingleton(static all => ChoiceOf(all.GetRequiredService<Deployment>()));

    [LoggerMessage(
        2,
        LogLevel.Warning,
        "The service '{Owner}' has claimed the keys in which this replica stores its subscriptions. If it still runs, give it another " +
        "store, because grain types with one name would share their checkpoints. Otherwise delete the key {Key}.")]
    private static partial void LogClaimed(ILogger logger, string owner, string key);

    private static DeliveryChoice ChoiceOf(Deployment deployment) => deployment.Server is null
        ? new DeliveryChoice(HasReplica: false, typeof(RemoteDelivery), deployment.IsRehearsal)
        : new DeliveryChoice(HasReplica: true, typeof(ReplicaDelivery), deployment.IsRehearsal);

    private static CheckpointStore CheckpointsOf(ServerRun run) => ActivatorUtilities.CreateInstance<CheckpointStore>(run.Services);

    protected override async Task RecordStarts(CancellationToken cancellationToken)
    {
        while (await store.Server!.TryUse(Timeout.InfiniteTimeSpan, cancellationToken) is { } use)
        {
            using (use)
            {
                try
                {
                    await RecordStarts(use.Run, cancellationToken);
                    return;
                }
                catch (OperationCanceledException) when (use.Run.Ending.IsCancellationRequested)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                }
            }
        }
    }

    // The wait for a leader must not keep a server open that is being replaced.
    private async Task RecordStarts(ServerRun run, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, run.Ending);
        var restored = run.Services.GetRequiredService<IChangeSource>().Find(new(OrleansKeys.Restored, ByteString.Empty))?.ModRevision ?? 0;
        var forced = run.Services.GetService<RecoveryBump>()?.Revision ?? 0;
        if (Math.Max(restored, forced) is > 0 and var raised)
        {
            await services.GetRequiredService<SubscriptionRegistry>().RecordReset(raised, ending.Token);
        }

        foreach (var binding in bindings.All)
        {
            await CheckpointsOf(run).StartOf(binding, ending.Token);
        }
    }

    protected override async Task Deliver(CancellationToken stopping)
    {
        // Without a use, the server will not run again.
        using var use = await store.Server!.TryUse(Timeout.InfiniteTimeSpan, stopping);
        await (use?.Run is { } run ? Deliver(run) : Task.Delay(Timeout.Infinite, stopping));
    }

    private async Task ClaimKeys(CancellationToken cancellationToken)
    {
        if (await keys.ClaimDefaultKeys(cancellationToken) is { } owner && owner != keys.ServiceId)
        {
            LogClaimed(logger, owner, ReservedKeys.Default.Service);
        }
    }

    private async Task Deliver(ServerRun run)
    {
        var delivery = ActivatorUtilities.CreateInstance<DeliveryServices>(
            services, run.Services.GetRequiredService<IChangeSource>(), run.Services.GetRequiredService<SubscriptionMetrics>());
        using var agent = ActivatorUtilities.CreateInstance<DeliveryAgent>(services, CheckpointsOf(run), delivery);

        // A BackgroundService links its stopping token to the token of its start.
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Stopping, run.Ending);
        try
        {
            await agent.StartAsync(ending.Token);
            run.Services.GetRequiredService<RunningAgent>().Agent = agent;
            services.GetRequiredService<SubscriptionHealthCheck>().Agent = agent;

            // The claim only guides other instances, so no delivery waits for it. After a failure, the next start repeats it.
            ClaimKeys(ending.Token).Ignore();
            await agent.ExecuteTask!;
        }
        catch (OperationCanceledException) when (ending.IsCancellationRequested)
        {
            // The agent had not started yet.
        }
    }
}
