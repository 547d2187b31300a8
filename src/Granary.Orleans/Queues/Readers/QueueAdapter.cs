using Granary.Orleans.Queues.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Connects Orleans' persistent streams to the writers of a provider's queues.</summary>
/// <remarks>Orleans runs no pulling agent for an adapter that only writes, and still provides handles and subscriptions.</remarks>
internal sealed class QueueAdapter(QueueServices services, IServiceProvider host) : IQueueAdapterFactory, IQueueAdapter
{
    public string Name => services.Name;

    /// <summary>Only then does Orleans accept a subscriber's token. The queues skip the items up to it, and never rewind.</summary>
    public bool IsRewindable => true;

    public StreamProviderDirection Direction => StreamProviderDirection.WriteOnly;

    public Task<IQueueAdapter> CreateAdapter() => CreateAdapter(CancellationToken.None);

    public async Task<IQueueAdapter> CreateAdapter(CancellationToken cancellationToken)
    {
        // A silo waits for the store as long as Orleans waits for the membership table. An Orleans client does not wait.
        var retryTime = host.GetService<ILocalSiloDetails>() is null
            ? TimeSpan.Zero
            : host.GetRequiredService<IOptions<ClusterMembershipOptions>>().Value.MaxJoinAttemptTime;
        await StartRetries.Run(Open, services.Logger, retryTime, cancellationToken, waitsForRoom: false);
        return this;

        async Task Open()
        {
            await (host.GetService<SubscriberRecords>()?.Register(cancellationToken) ?? Task.CompletedTask);
            services.Layout = await QueueLayout.Open(services, () => IsOnlySilo(cancellationToken), cancellationToken);
        }
    }

    public IQueueAdapterCache GetQueueAdapterCache() => throw NoAgent();

    public IStreamQueueMapper GetStreamQueueMapper() => services.Layout.Read;

    public Task<IStreamFailureHandler> GetDeliveryFailureHandler(QueueId queueId) => throw NoAgent();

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

    public IQueueAdapterReceiver CreateReceiver(QueueId queueId) => throw NoAgent();

    private static NotSupportedException NoAgent() => new("Granary reads its queues without Orleans' pulling agent.");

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
