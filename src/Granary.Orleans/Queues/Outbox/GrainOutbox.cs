using System.Diagnostics;
using Granary.Orleans.Batching;
using Granary.Orleans.Queues.Scheduling;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Outbox;

/// <summary>The outbox of one activation.</summary>
/// <remarks>
/// Invariant: an item is published if and only if the change that it belongs to is stored. If a call fails before its write, no one can
/// tell how much of that change is in memory. The activation is then <i>abandoned</i>: it stores nothing more, and ends.
/// </remarks>
internal sealed partial class GrainOutbox : GranaryOutbox
{
    private readonly IServiceProvider _services;
    private readonly IGrainContextAccessor _turns;
    private readonly ILogger _logger;
    private readonly IGrainContext? _grain;
    private bool _isAbandoned;

    public GrainOutbox(IServiceProvider services)
    {
        _services = services;
        _turns = services.GetRequiredService<IGrainContextAccessor>();
        _logger = services.GetRequiredService<ILogger<GranaryOutbox>>();
        _grain = _turns.GrainContext is var current && current.ActivationServices == services ? current : null;
        _grain?.SetComponent(this);
    }

    public StagedItems Items { get; } = new();

    /// <inheritdoc cref="StagedItems.Fullness"/>
    public double Fullness => Items.Fullness;

    /// <summary>The txn of a handler's batch, while that runs.</summary>
    public HandlerTxn? Txn { get; private set; }

    private protected override int StagedCount => Items.All.Count;

    private OutboxRule Rule => field ??= _services.GetRequiredService<OutboxRules>().Of(_grain!.GrainInstance!.GetType(), _grain.GrainId);

    /// <summary>Makes the calling flow the only one that may write.</summary>
    public HandlerTxn BeginTxn()
    {
        RequireUsable();
        return Txn = new HandlerTxn(OutboxCall.Begin());
    }

    /// <exception cref="InvalidOperationException">The write has not reached Granary's grain storage.</exception>
    public void EndTxn()
    {
        if (!Txn!.IsStored)
        {
            throw new InvalidOperationException($"The state of {_grain!.GrainId} must be in Granary's grain storage.");
        }

        Txn.Call.Dispose();
        Txn = null;
    }

    /// <param name="call">The call that has thrown.</param>
    /// <param name="failure">Its exception.</param>
    /// <param name="isRepeated">Whether it is a delivery. Its retry would stage again even the items that a write has tried.</param>
    public void OnFailed(OutboxCall call, Exception failure, bool isRepeated)
    {
        if (Items.All.Any(item => item.Call == call && (isRepeated || item.State is null)))
        {
            LogAbandoned(_logger, _grain!.GrainId, failure.Message);
            Abandon(failure);
        }
    }

    public void Abandon(Exception failure)
    {
        _isAbandoned = true;
        Items.Remove(static _ => true, failure.Message);
        _grain!.Deactivate(new DeactivationReason(DeactivationReasonCode.ApplicationError, "A call has failed before its write."));
    }

    /// <exception cref="InvalidOperationException">A write would store a part of a call that has failed or has not ended.</exception>
    public void RequireWritable()
    {
        RequireNotAbandoned();
        var writer = OutboxCall.Current;
        var isAnothers = Txn is { } txn
            ? txn.Call != writer
            : writer is not null && Items.All.Any(item => item is { State: null, Call.IsRunning: true } && item.Call != writer);
        if (isAnothers)
        {
            throw new InvalidOperationException(
                $"{_grain!.GrainId} is in the middle of a call that uses its outbox, so an interleaving call or timer cannot write. " +
                "Remove [AlwaysInterleave] from the method, Interleave from the timer, or AllowCallChainReentrancy from the call.");
        }
    }

    /// <summary>Discards the items that go with the unsaved changes of a state that has been read again.</summary>
    /// <exception cref="InvalidOperationException">Some may belong to a change that is still to come.</exception>
    public void OnRead(object state)
    {
        if (Txn is not null || (Items.All.Any(static item => item.State is null) && Rule.States == 1))
        {
            var failure = new InvalidOperationException(Txn is not null
                ? $"{_grain!.GrainId} has read its state in an IQueueHandler, which would undo earlier items. Throw to discard a change."
                : $"{_grain!.GrainId} has read its state between staging an item and writing. Read it first, or call " +
                    "GranaryOutbox.Clear to discard the items with the changes.");
            Abandon(failure);
            throw failure;
        }

        Items.Remove(item => item.State == state, failure: "The state was read again.");
    }

    private protected override void Stage<T>(IAsyncStream<T> stream, T? item, DueTime? schedule)
        where T : default
    {
        var queues = QueueServices.Of(stream, _services);
        RequireUsable();
        var parent = Activity.Current;
        var message = schedule is { Time: null } ? null : queues.NewMessage(stream.StreamId, [item], RequestContext.Entries.ToDictionary());
        var span = message is null ? null : QueueSpans.StartSend(queues.Name, stream.StreamId, count: 1);
        message = message is null ? null : QueueSpans.WithTrace(message);
        if (span is not null)
        {
            Activity.Current = parent is { IsStopped: false } ? parent : null;
        }

        var change = schedule is null ? null : queues.Scheduled.ChangeOf(stream.StreamId, message, schedule);
        Items.Add(new StagedItem(queues, stream.StreamId, message) { Change = change, Span = span, Call = OutboxCall.Current });
    }

    private protected override void Discard()
    {
        // A batch's earlier items have made their changes.
        var ofEarlierItems = Items.All.Take(Txn?.EarlierItems ?? 0).ToHashSet();
        Items.Remove(item => !ofEarlierItems.Contains(item), failure: "The outbox was cleared.");
    }

    private protected override void OnDisposed()
    {
        if (Items.All.Where(static item => item.State is null).ToList() is [var first, ..] unwritten)
        {
            LogUnwritten(_logger, _grain!.GrainId, unwritten.Count, first.Target.Stream);
        }

        Items.Remove(static _ => true, failure: "The grain was deactivated.");
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "{Grain} has staged {Count} items that were never published, the first for {Stream}. After GranaryOutbox.Add, write a state " +
        "in Granary's grain storage, or call Clear.")]
    private static partial void LogUnwritten(ILogger logger, GrainId grain, int count, StreamId stream);

    [LoggerMessage(2, LogLevel.Warning, "{Grain} is deactivated without its staged items and unsaved changes. A call has failed: {Reason}")]
    private static partial void LogAbandoned(ILogger logger, GrainId grain, string reason);

    private void RequireUsable()
    {
        if (_grain?.GrainInstance is null || _turns.GrainContext != _grain)
        {
            throw new InvalidOperationException("Only a grain can stage items, in its own turn, and in the outbox of its constructor.");
        }

        if (Rule.Obstacle is { } obstacle)
        {
            throw new InvalidOperationException($"{_grain.GrainId} cannot use the outbox, because {obstacle}.");
        }

        RequireNotAbandoned();
    }

    private void RequireNotAbandoned()
    {
        if (_isAbandoned)
        {
            throw new InvalidOperationException(
                $"{_grain!.GrainId} stores nothing more, because its state may have a part of a call that has failed. Its next " +
                "activation starts from the stored state.");
        }
    }
}

/// <summary>What a handler's batch adds to the one write of its state.</summary>
internal sealed class HandlerTxn(OutboxCall call)
{
    public OutboxCall Call => call;

    /// <summary>Null while the handler runs, whose own writes are deferred.</summary>
    public StoreWrite? Acknowledgement { get; set; }

    /// <summary>Returns whether the handler has cleared the state, and has not changed it since.</summary>
    public Func<bool> IsCleared { get; set; } = static () => false;

    /// <summary>How many staged items do not belong to the item that is being handled.</summary>
    public int EarlierItems { get; set; }

    public bool IsStored { get; set; }
}
