using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Queues.Limits;
using Granary.Orleans.Queues.Scheduling;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Streams;

namespace Granary.Orleans.Queues;

/// <summary>What all queues of one provider use.</summary>
internal sealed class QueueServices
{
    private readonly StoreBatcher _batcher;
    private readonly StoreFaultLog _faults;
    private volatile QueueLayout? _layout;
    private QueueWriter[] _writers = [];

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
        Scheduled = new ScheduledItems(this, cluster.Value.ServiceId);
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

    public ScheduledItems Scheduled { get; }

    /// <summary>It is set when the provider starts.</summary>
    public QueueLayout Layout
    {
        get => _layout ?? throw new InvalidOperationException($"The stream provider '{Name}' has not started. Start the host first.");
        set
        {
            _writers = [.. Enumerable.Range(0, value.Count).Select(queue => new QueueWriter(this, queue))];
            _layout = value;
        }
    }

    /// <exception cref="ArgumentException">The stream is not a queue stream.</exception>
    public static QueueServices Of(IAsyncStream stream, IServiceProvider services) =>
        services.GetKeyedService<QueueServices>(stream.ProviderName) ?? throw new ArgumentException(
            $"The provider '{stream.ProviderName}' is not one of Granary's queue streams, so no txn can publish to it.", nameof(stream));

    public QueueWriter WriterOf(StreamId stream)
    {
        var queue = Layout.QueueOf(stream);
        return _writers[queue];
    }

    /// <summary>Serializes the items of one call, with a copy of its request context.</summary>
    public StoredMessage NewMessage<T>(StreamId streamId, IEnumerable<T> events, Dictionary<string, object>? requestContext)
    {
        object[] items = [.. events.Select(static item => (object?)item ?? throw new ArgumentException("An item must not be null."))];
        var depth = HandlerDepth.TakeFrom(requestContext);
        var context = requestContext is { Count: > 0 } ? Serializer.SerializeToArray(requestContext) : null;
        var message = new StoredMessage(items.Length, Serializer.SerializeToArray(items), context) { Depth = depth };
        if (message.Bytes > QueueWriter.MaxMessageBytes)
        {
            throw new ArgumentException(
                $"The items for {streamId} have {message.Bytes} bytes, and one call may publish {QueueWriter.MaxMessageBytes}. " +
                "Split the batch, or store the data elsewhere and publish a reference.");
        }

        return message;
    }

    public Task<WriteResult> Write(StoreWrite write, CancellationToken cancellationToken) =>
        _faults.Observe(_batcher.Write(write, cancellationToken));

    /// <inheritdoc cref="StoreBatcher.Txn"/>
    public Task<TxnResult> Txn(StoreWrite write, CancellationToken cancellationToken) =>
        _faults.Observe(_batcher.Txn(write, cancellationToken));
}
