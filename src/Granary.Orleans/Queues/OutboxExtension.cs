using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>Adds the items of the calling grain's <see cref="GranaryOutbox"/> to the txn that changes its state.</summary>
/// <remarks>
/// An item belongs to the first state that tries to store it, and only a txn with that state's ETag can do so. If an attempt with an
/// unknown outcome has succeeded, the ETag is outdated, and the item is not stored again.
/// </remarks>
internal sealed class OutboxExtension(IServiceProvider services) : IStateExtension
{
    private IGrainContextAccessor Contexts => field ??= services.GetRequiredService<IGrainContextAccessor>();

    public static void AddTo(IServiceCollection services)
    {
        services.TryAddScoped<GranaryOutbox>(static activation => new GrainOutbox(activation));
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IStateExtension, OutboxExtension>());
    }

    public IFurtherOperations? Begin<T>(StateChange<T> change)
    {
        var caller = Contexts.GrainContext;
        if (change.Kind == ChangeKind.Move || caller.GrainId != change.Grain || caller.GetComponent<GrainOutbox>() is not { } outbox)
        {
            return null;
        }

        var items = outbox.Items.FindAll(item => item.State is null || item.State == change.State);
        items.ForEach(item => item.State = change.State);
        return items.Count > 0 ? new Publication(outbox, items) : null;
    }

    public void OnRead(object grainState) =>
        Contexts.GrainContext.GetComponent<GrainOutbox>()?.Items.RemoveAll(item => item.State == grainState);

    private sealed class Publication(GrainOutbox outbox, List<StagedItem> items) : IFurtherOperations
    {
        public bool MustHappenOnce => true;

        public async Task<StoreWrite> Prepare(CancellationToken cancellationToken)
        {
            var entries = await Task.WhenAll(items.GroupBy(static item => item.Target, static item => item.Message).Select(stream =>
                stream.Key.Queues.WriterOf(stream.Key.Stream).Prepare(stream.Key.Stream, [.. stream], cancellationToken)));
            return entries.Aggregate(static (all, next) => all.With(next));
        }

        public Task<bool> ResolveConflict(CancellationToken cancellationToken) => Task.FromResult(false);

        public void OnStored(string? etag) => outbox.Items.RemoveAll(items.ToHashSet().Contains);
    }
}

/// <summary>An item in an outbox.</summary>
internal sealed class StagedItem(QueueServices queues, StreamId stream, StoredMessage message)
{
    public StreamId Stream => stream;

    public StoredMessage Message => message;

    public (QueueServices Queues, StreamId Stream) Target => (queues, stream);

    /// <summary>The state object whose write has tried to store it; null before that.</summary>
    public object? State { get; set; }
}
