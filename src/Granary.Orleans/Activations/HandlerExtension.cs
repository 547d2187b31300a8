using System.Diagnostics;
using Granary.Client;
using Granary.Orleans.Queues;
using Granary.Orleans.Queues.Handlers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Granary.Orleans.Activations;

/// <summary>Runs an activation's <see cref="IQueueHandler{TItem}"/> for a batch, and stores the outcome in one txn.</summary>
/// <remarks>
/// It does not ask first whether an item has taken effect: the txn's condition finds that out. A failure ends the activation, which is the
/// only way to undo what the handler has done to the grain's fields.
/// </remarks>
internal sealed class HandlerExtension(IGrainContext grain) : IHandlerExtension
{
    // The grain's other calls wait for a batch.
    private static readonly TimeSpan MaxBatchTime = TimeSpan.FromMilliseconds(50);

    public async Task<HandlerResult?> Handle(HandlerBatch batch)
    {
        if (grain.GetComponent<UnitOfWork>() is not { Model.Handler: { } handler } unit)
        {
            return null;
        }

        var queues = grain.ActivationServices.GetKeyedService<QueueServices>(batch.Provider) ?? throw new InvalidOperationException(
            $"The silo of {grain.GrainId} lacks the stream provider '{batch.Provider}'. Call AddGranaryQueueStreams there too.");
        var acknowledgements = new Acknowledgements(queues, batch.Queue, batch.Stream, batch.Subscription);
        var first = batch.Messages[0].PositionOf(batch.Messages[0].Stored.HandledItems);
        using var run = new Run(batch, queues, unit, item => handler.Handle(grain.GrainInstance!, item, batch.Stream));
        try
        {
            var txn = await unit.BeginTxn();
            await run.HandleItems();
            await txn.Commit(acknowledgements.Write(batch.FirstEntry, first, run.Last, run.EndsMessage));
            unit.EndTxn();
            return new HandlerResult(run.Last);
        }
        catch (Exception failure)
        {
            unit.Abandon(failure);
            run.Fail(failure);
            if (await TryRead(acknowledgements, batch, first) is { } through)
            {
                return new HandlerResult(through);
            }

            // The items before a failing one can succeed. If the write has failed, any of them may be the cause.
            var retryWith = run.HasEnded ? run.Items / 2 : run.Items;
            if (retryWith == 0)
            {
                throw;
            }

            return new HandlerResult(Through: null, retryWith);
        }
    }

    private static async Task<ItemAddress?> TryRead(Acknowledgements acknowledgements, HandlerBatch batch, ItemAddress first)
    {
        try
        {
            return await acknowledgements.Read(batch.FirstEntry, first);
        }
        catch (GranaryException)
        {
            // The next attempt finds out.
            return null;
        }
    }

    /// <summary>The handler's calls for one batch. Their spans last until the txn has ended.</summary>
    private sealed class Run(HandlerBatch batch, QueueServices queues, UnitOfWork unit, Func<object, Task> handle) : IDisposable
    {
        private readonly List<Activity> _spans = [];
        private readonly long _startedAt = Stopwatch.GetTimestamp();

        // The largest share of the outbox that one item has taken.
        private double _maxShare;
        private bool _isOpen = true;

        /// <summary>The number of items for which the handler has returned.</summary>
        public int Items { get; private set; }

        public ItemAddress Last { get; private set; }

        public bool EndsMessage { get; private set; }

        public bool HasEnded { get; private set; }

        private double Fullness => unit.Items?.Fullness ?? 0;

        private bool HasRoom =>
            _isOpen && Items < batch.MaxItems && Fullness + _maxShare <= 1 && Stopwatch.GetElapsedTime(_startedAt) < MaxBatchTime;

        public async Task HandleItems()
        {
            foreach (var message in batch.Messages.TakeWhile(_ => Items == 0 || (EndsMessage && HasRoom)))
            {
                await Handle(message);
            }

            HasEnded = true;
        }

        public void Fail(Exception failure) => _spans.ForEach(span => QueueSpans.Fail(span, failure));

        public void Dispose() => _spans.ForEach(static span => span.Dispose());

        // The request context and the current span end with this method.
        private async Task Handle(HandlerMessage message)
        {
            var stored = message.Stored;
            var items = queues.Serializer.Deserialize<object[]>(stored.Items)!;
            var context = stored.Context is null ? null : queues.Serializer.Deserialize<Dictionary<string, object>>(stored.Context);
            RequestContextExtensions.Import(context);
            HandlerDepth.Enter(stored);
            if (QueueSpans.StartProcess(batch.Provider, batch.Stream, stored, batch.Subscription) is { } span)
            {
                _spans.Add(span);
            }

            for (var i = stored.HandledItems; i < stored.End && (i == stored.HandledItems || HasRoom); i++)
            {
                var fullness = Fullness;
                await Handle(items[i]);
                _isOpen = unit.Txn!.EndItem();
                _maxShare = Math.Max(_maxShare, Fullness - fullness);
                Items++;
                Last = message.PositionOf(i);
                EndsMessage = i == stored.End - 1;
            }
        }

        // What a handler sets in the request context ends with this method.
        private async Task Handle(object item) => await handle(item);
    }
}
