using System.Diagnostics;
using Granary.Orleans.Queues;
using Granary.Orleans.Queues.Scheduling;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Activations;

/// <summary>The outbox of one activation. It serializes the items, and its <see cref="UnitOfWork"/> keeps them.</summary>
internal sealed class GrainOutbox(UnitsOfWork silo, IServiceProvider services) : GranaryOutbox
{
    // Null in any other scope than that of an activation, such as a web request.
    private readonly IGrainContext? _grain = silo.Current.ActivationServices == services ? silo.Current : null;

    private protected override int StagedCount => Unit?.Items?.All.Skip(Unit.Txn?.EarlierItems ?? 0).Count() ?? 0;

    private UnitOfWork? Unit => field ??= _grain?.GetComponent<UnitOfWork>();

    private protected override void Stage<T>(IAsyncStream<T> stream, T? item, DueTime? schedule)
        where T : default
    {
        if (_grain?.GrainInstance is null || silo.Current != _grain)
        {
            throw new InvalidOperationException("Only a grain can stage items, in its own turn, and in the outbox of its constructor.");
        }

        silo.Of(_grain).Stage(() => NewItem(stream, item, schedule));
    }

    private protected override void Discard() => Unit?.Discard();

    private protected override void OnDisposed() => Unit?.OnDeactivated();

    private StagedItem NewItem<T>(IAsyncStream<T> stream, T? item, DueTime? schedule)
    {
        var queues = QueueServices.Of(stream, services);
        var parent = Activity.Current;
        var message = schedule is { Time: null } ? null : queues.NewMessage(stream.StreamId, [item], RequestContext.Entries.ToDictionary());
        var span = message is null ? null : QueueSpans.StartSend(queues.Name, stream.StreamId, count: 1);
        message = message is null ? null : QueueSpans.WithTrace(message);
        if (span is not null)
        {
            Activity.Current = parent is { IsStopped: false } ? parent : null;
        }

        var change = schedule is null ? null : queues.Scheduled.ChangeOf(stream.StreamId, message, schedule);
        return new StagedItem(queues.Name, stream.StreamId, message, change) { Queues = queues, Span = span };
    }
}
