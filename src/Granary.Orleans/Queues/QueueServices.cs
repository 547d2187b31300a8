using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Queues.Limits;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization;

namespace Granary.Orleans.Queues;

/// <summary>What all queues of one provider use.</summary>
internal sealed class QueueServices
{
    private readonly StoreBatcher _batcher;
    private readonly StoreFaultLog _faults;
    private volatile QueueLayout? _layout;

    public QueueServices(
        [ServiceKey] string name,
        IGranaryClient client,
        Serializer serializer,
        QueueMetrics metrics,
        StoreFaultLog faults,
        IOptions<ClusterOptions> cluster,
        IOptionsMonitor<GranaryQueueOptions> options,
        ILoggerFactory loggers)
    {
        _batcher = StoreBatcher.Of(client);
        _faults = faults;
        Name = name;
        Client = client;
        Serializer = serializer;
        Metrics = metrics;
        Options = options.Get(name);
        Keys = new QueueKeys(cluster.Value.ServiceId, name);
        Logger = loggers.CreateLogger("Granary.Orleans.Queues.QueueAdapter");
        Limits = new QueueLimits(this);
        Probe = new StoreProbe(client, Keys.QueueCount);
    }

    public string Name { get; }

    public GranaryQueueOptions Options { get; }

    public QueueKeys Keys { get; }

    public IGranaryClient Client { get; }

    public Serializer Serializer { get; }

    public QueueMetrics Metrics { get; }

    public ILogger Logger { get; }

    public QueueLimits Limits { get; }

    public StoreProbe Probe { get; }

    /// <summary>It is set when the provider starts.</summary>
    public QueueLayout Layout
    {
        get => _layout ?? throw new InvalidOperationException($"The stream provider '{Name}' has not started. Start the host first.");
        set => _layout = value;
    }

    public Task<TxnResult> Write(StoreWrite write, CancellationToken cancellationToken) =>
        _faults.Observe(_batcher.Write(write, cancellationToken));
}
