using Granary.Orleans.Queues;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans;

/// <summary>
/// Publishes items to queue streams together with a grain's state. The grain's next <c>WriteStateAsync</c> or <c>ClearStateAsync</c> on
/// Granary's grain storage stores both, or neither. A grain gets its outbox as a parameter of its constructor.
/// </summary>
/// <remarks>
/// After a failed write, the items stay with that state. Writing it again stores them once, and reading it discards them together with the
/// unsaved changes.
/// </remarks>
public sealed partial class GranaryOutbox : IDisposable
{
    // With a full state and its index entries, a write then stays within the servers' default limits.
    private const int MaxStreams = 20;
    private const int MaxBytes = 256 << 10;
    private const int BytesPerItem = 64;

    private readonly IServiceProvider _services;
    private readonly ILogger _logger;
    private IGrainContext? _grain;

    internal GranaryOutbox(IServiceProvider services)
    {
        _services = services;
        _logger = services.GetRequiredService<ILogger<GranaryOutbox>>();
    }

    /// <summary>The number of items that wait for a write.</summary>
    public int Count => Items.Count;

    internal List<StagedItem> Items { get; } = [];

    /// <summary>Stages an item as it is now. It follows the items that the grain has published to the stream before the write.</summary>
    /// <exception cref="ArgumentException">The stream is not a queue stream of Granary.</exception>
    /// <exception cref="InvalidOperationException">The staged items would exceed 256 KiB or 20 streams.</exception>
    public void Add<T>(IAsyncStream<T> stream, T item)
    {
        ArgumentNullException.ThrowIfNull(stream);
        var queues = _services.GetKeyedService<QueueServices>(stream.ProviderName) ?? throw new ArgumentException(
            $"The provider '{stream.ProviderName}' is not one of Granary's queue streams, so no txn can publish to it.", nameof(stream));
        AttachToGrain();
        var message = QueueSpans.WithTrace(queues.NewMessage(stream.StreamId, [item], RequestContext.Entries.ToDictionary()));
        StagedItem[] all = [.. Items, new StagedItem(queues, stream.StreamId, message)];
        var bytes = all.Sum(static one => one.Message.Bytes + BytesPerItem);
        if (bytes > MaxBytes || all.DistinctBy(static one => one.Target).Count() > MaxStreams)
        {
            throw new InvalidOperationException(
                $"One write can publish {MaxBytes} bytes to {MaxStreams} streams, and the item for {stream.StreamId} exceeds that. " +
                "Write the state first, or publish a reference to the data.");
        }

        Items.Add(all[^1]);
    }

    /// <summary>Discards the staged items.</summary>
    public void Clear() => Items.Clear();

    /// <summary>Orleans calls this when the grain is deactivated. It warns of items that no write has tried to store.</summary>
    public void Dispose()
    {
        if (Items.FindAll(static item => item.State is null) is [var first, ..] unwritten)
        {
            LogUnwritten(_logger, _grain!.GrainId, unwritten.Count, first.Stream);
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "{Grain} has staged {Count} items that were never published, the first for {Stream}. After GranaryOutbox.Add, write a state " +
        "in Granary's grain storage, or call Clear.")]
    private static partial void LogUnwritten(ILogger logger, GrainId grain, int count, StreamId stream);

    private void AttachToGrain()
    {
        var current = _services.GetRequiredService<IGrainContextAccessor>().GrainContext;
        if (current.ActivationServices != _services)
        {
            throw new InvalidOperationException("Only a grain can stage items, in its own turn, and in the outbox of its constructor.");
        }

        // Orleans reads such a grain's state again after a failed write, and then repeats the write without the grain's knowledge.
        for (var type = current.GrainInstance?.GetType(); _grain is null && type is not null; type = type.BaseType)
        {
            if (type.Namespace == "Orleans.EventSourcing")
            {
                throw new InvalidOperationException("An event-sourced grain cannot use the outbox. Publish after ConfirmEvents.");
            }
        }

        _grain = current;
        current.SetComponent(this);
    }
}
