using Granary.Client;
using Granary.Orleans.Batching;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization;

namespace Granary.Orleans.Queues;

/// <summary>What all queues of one provider use.</summary>
internal sealed class QueueServices(
    [ServiceKey] string name,
    IGranaryClient client,
    Serializer serializer,
    QueueMetrics metrics,
    StoreFaultLog faults,
    IOptions<ClusterOptions> cluster,
    IOptionsMonitor<GranaryQueueOptions> options,
    ILogger<QueueAdapter> logger)
{
    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);

    public string Name => name;

    public GranaryQueueOptions Options { get; } = options.Get(name);

    public QueueKeys Keys { get; } = new(cluster.Value.ServiceId, name);

    public IGranaryClient Client => client;

    public Serializer Serializer => serializer;

    public QueueMetrics Metrics => metrics;

    public ILogger Logger => logger;

    public Task<TxnResult> Write(StoreWrite write, CancellationToken cancellationToken) =>
        faults.Observe(_batcher.Write(write, cancellationToken));
}
