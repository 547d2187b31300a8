using Granary.Orleans.Queues.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Connects Orleans' persistent streams to the writers and readers of a provider's queues.</summary>
/// <remarks>
/// <para>An Orleans client has no silo, and reads no queue.</para>
/// <para>
/// This folder has all that the queues assume about Orleans' pulling agent and its subscribers. <c>AgentAssumptionTests</c> checks each
/// assumption against the real agent.
/// </para>
/// </remarks>
internal sealed class QueueAdapter(QueueServices services, IServiceProvider host) : IQueueAdapterFactory, IQueueAdapter, IQueueAdapterCache
{
    private readonly Lazy<AbsentSubscribers> _absent = new(() => new AbsentSubscribers(services, host));

    public string Name => services.Name;

    /// <summary>Only then does Orleans accept a subscriber's token. The queues skip the items up to it, and never rewind.</summary>
    public bool IsRewindable => true;

    public StreamProviderDirection Direction => StreamProviderDirection.ReadWrite;

    private IGrainContext CallingAgent => host.GetRequiredService<IGrainContextAccessor>().GrainContext;

    public Task<IQueueAdapter> CreateAdapter() => CreateAdapter(CancellationToken.None);

    public async Task<IQueueAdapter> CreateAdapter(CancellationToken cancellationToken)
    {
        // A silo waits for the store as long as Orleans waits for the membership table. An Orleans client does not wait.
        var retryTime = host.GetService<ILocalSiloDetails>() is null
            ? TimeSpan.Zero
            : host.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value.MaxJoinAttemptTime;
        services.Layout = await StartRetries.Run(Open, StartRetries.IsOutage, retryTime, services.Logger, cancellationToken);
        return this;

        async Task<QueueLayout> Open()
        {
            await (host.GetService<SubscriberRecords>()?.Register(cancellationToken) ?? Task.CompletedTask);
            return await QueueLayout.Open(services, () => IsOnlySilo(cancellationToken), cancellationToken);
        }
    }

    public IQueueAdapterCache GetQueueAdapterCache() => this;

    public IStreamQueueMapper GetStreamQueueMapper() => services.Layout.Read;

    public Task<IStreamFailureHandler> GetDeliveryFailureHandler(QueueId queueId) =>
        Task.FromResult<IStreamFailureHandler>(new NoOpStreamDeliveryFailureHandler(faultOnError: false));

    public Task QueueMessageBatchAsync<T>(
        StreamId streamId, IEnumerable<T> events, StreamSequenceToken? token, Dictionary<string, object>? requestContext)
    {
        if (token is not null)
        {
            throw new ArgumentException("The store assigns the token of an item. Pass none.", nameof(token));
        }

        var message = services.NewMessage(streamId, events, requestContext);
        return message.Count == 0 ? Task.CompletedTask : services.WriterOf(streamId).Add(streamId, message);
    }

    // Each time that an agent takes a queue, it asks for the cache first, and then for the receiver, both in its own turn.
    public IQueueCache CreateQueueCache(QueueId queueId)
    {
        var receiver = new QueueReceiver(services, (int)queueId.GetNumericId(), _absent.Value, CallingAgent, host);
        CallingAgent.SetComponent(receiver);
        return receiver.Cache;
    }

    public IQueueAdapterReceiver CreateReceiver(QueueId queueId) => CallingAgent.GetComponent<QueueReceiver>()!;

    private async Task<bool> IsOnlySilo(CancellationToken cancellationToken)
    {
        if (host.GetService<ILocalSiloDetails>() is not { SiloAddress: var self })
        {
            return false;
        }

        var table = await host.GetRequiredService<global::Orleans.IMembershipTable>().ReadAllAsync(cancellationToken);
        return table.Members.All(member => member.Item1.SiloAddress.Equals(self) || member.Item1.Status != SiloStatus.Active);
    }
}
