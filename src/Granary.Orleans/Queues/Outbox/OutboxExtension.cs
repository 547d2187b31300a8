using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Outbox;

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
        services.TryAddSingleton<OutboxRules>();
        services.TryAddScoped<GranaryOutbox>(static activation => new GrainOutbox(activation));
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IStateExtension, OutboxExtension>());
        OutboxFilterOrder.AddTo(services);
    }

    public bool Defers<T>(StateChange<T> change)
    {
        var outbox = OutboxOf(change);
        outbox?.RequireWritable();
        if (outbox?.Txn is not { Acknowledgement: null } txn)
        {
            return false;
        }

        txn.IsCleared = change.Kind == ChangeKind.Clear ? IsNew : static () => false;
        return true;

        bool IsNew() => change.Storage.Serialize(change.State.State).Span.SequenceEqual(change.Storage.SerializeNew<T>());
    }

    public IFurtherOperations? Begin<T>(StateChange<T> change)
    {
        if (change.Kind == ChangeKind.Move || OutboxOf(change) is not { } outbox)
        {
            return null;
        }

        List<StagedItem> items = [.. outbox.Items.All.Where(item => item.State is null || item.State == change.State)];
        items.ForEach(item => item.State = change.State);
        return items.Count > 0 || outbox.Txn is not null ? new Publication(outbox, items, outbox.Txn) : null;
    }

    public Task OnRead<T>(StateChange<T> read)
    {
        OutboxOf(read)?.OnRead(read.State);
        return Task.CompletedTask;
    }

    private GrainOutbox? OutboxOf<T>(StateChange<T> change) =>
        Contexts.GrainContext is var caller && caller.GrainId == change.Grain ? caller.GetComponent<GrainOutbox>() : null;

    private sealed class Publication(GrainOutbox outbox, List<StagedItem> items, HandlerTxn? txn) : IFurtherOperations
    {
        // An acknowledgement keeps its txn from happening twice.
        public bool MustHappenOnce => txn is null;

        public async Task<StoreWrite> Prepare(CancellationToken cancellationToken)
        {
            var parts = await StagedItems.Prepare(items, cancellationToken);
            return parts.Append(txn?.Acknowledgement).OfType<StoreWrite>().Aggregate(static (all, next) => all.With(next));
        }

        public Task<bool> ResolveConflict(CancellationToken cancellationToken) => Task.FromResult(false);

        public void OnStored(string? etag)
        {
            outbox.Items.Remove(items.ToHashSet().Contains, failure: null);
            txn?.IsStored = true;
        }
    }
}
