using System.Collections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues;

/// <summary>The outbox of one activation.</summary>
internal sealed partial class GrainOutbox(IServiceProvider services) : GranaryOutbox
{
    // With a full state and its index entries, a write then stays within the servers' default limits.
    private const int MaxStreams = 20;
    private const int MaxBytes = 256 << 10;
    private const int BytesPerItem = 64;

    private readonly ILogger _logger = services.GetRequiredService<ILogger<GranaryOutbox>>();
    private IGrainContext? _grain;

    public List<StagedItem> Items { get; } = [];

    private protected override IList Waiting => Items;

    private protected override void Stage<T>(IAsyncStream<T> stream, T item)
    {
        var queues = services.GetKeyedService<QueueServices>(stream.ProviderName) ?? throw new ArgumentException(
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

    private protected override void OnDisposed()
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
        var current = services.GetRequiredService<IGrainContextAccessor>().GrainContext;
        if (current.ActivationServices != services)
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
