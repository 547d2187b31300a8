using Granary.Orleans.Grains;
using Microsoft.Extensions.Logging;
using Orleans.Core;
using Orleans.Runtime;

namespace Granary.Orleans.Activations;

// The running calls, and the items that they stage.
internal sealed partial class UnitOfWork
{
    private const string CopyError = "Granary's provider has not read the state in its field. Read it at the activation, and let a " +
        "storage that wraps that provider pass it the grain's own state object";

    // A call is here twice while its enumeration runs.
    private readonly List<GrainCall> _calls = [];

    /// <summary>Null during the activation and the deactivation, and in work that has outlasted its call.</summary>
    public GrainCall? CurrentCall => GrainCall.OfFlow is { } call && _calls.Contains(call) ? call : null;

    private bool HasOtherCalls => _calls.Exists(static call => call != GrainCall.OfFlow);

    /// <summary>The call runs when the task has completed.</summary>
    public Task Begin(GrainCall call)
    {
        (_isSettingUp, _unsaved) = (false, null);
        _calls.Add(call);
        GrainCall.OfFlow = call;
        foreach (var state in _states)
        {
            if (HasExpired(state))
            {
                return DropExpired();
            }
        }

        return Task.CompletedTask;
    }

    /// <summary>Keeps a call running until one more <see cref="End"/>.</summary>
    public void Extend(GrainCall call) => _calls.Add(call);

    public void End(GrainCall call) => _calls.Remove(call);

    /// <summary>Abandons the unit if the current call has items that are not stored. Its retry would stage them again.</summary>
    public void OnFailed(Exception failure)
    {
        if (CurrentCall is { } call && (call.IsHalfway || Items?.All.Any(item => item.Call == call) is true))
        {
            Abandon(failure);
        }
    }

    /// <summary>Makes the calling flow the only one that may write, and defers its writes.</summary>
    public async ValueTask<HandlerTxn> BeginTxn()
    {
        // A write that an earlier call has not awaited would end in the middle of the batch, or take its acknowledgement.
        while (!_lastWrite.IsCompleted)
        {
            await _lastWrite.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        }

        RequireNotAbandoned();
        if (Array.Find(_states, static state => state.Declared is not null) is not { } own || StorageOf(own) is not { } storage)
        {
            throw new InvalidOperationException($"{id} cannot be an IQueueHandler, because {CopyError}.");
        }

        return Txn = new HandlerTxn(this, own, storage, CurrentCall!, silo.Clock);
    }

    /// <exception cref="InvalidOperationException">The write has not reached Granary's grain storage.</exception>
    public void EndTxn()
    {
        if (!Txn!.IsStored)
        {
            throw new InvalidOperationException($"The grain storage of {id} must pass each write and clear on to Granary's provider.");
        }

        Txn = null;
    }

    /// <summary>Stages the item that a function returns. The call is halfway even if the item is refused, as its change may be.</summary>
    /// <exception cref="InvalidOperationException">No write could store the item together with its change.</exception>
    public void Stage(Func<StagedItem> create)
    {
        if (FindOutboxError() is { } error)
        {
            throw new InvalidOperationException($"{id} cannot use the outbox, because {error}.");
        }

        RequireNotAbandoned();
        var call = CurrentCall;
        call?.IsHalfway = true;
        var item = create();
        item.Call = call;
        Items ??= new StagedItems();
        if (Items.TryAdd(item) is { } full)
        {
            // The handler might have had room by itself, and must not act on a refusal that it would not get alone.
            throw Txn?.EarlierItems > 0 ? Abandon(full) : full;
        }
    }

    /// <summary>Discards the staged items, but not those of a batch's earlier items, which have made their changes.</summary>
    public void Discard()
    {
        RequireNoOtherCallHalfway();
        var earlier = Items?.All.Take(Txn?.EarlierItems ?? 0).ToHashSet();
        Items?.Remove(item => !earlier!.Contains(item), failure: "The outbox was cleared.");
        CurrentCall?.IsHalfway = false;
    }

    /// <summary>Work that outlasts the activation must not store a change whose items are gone.</summary>
    public void OnDeactivated()
    {
        if (Items?.All is [_, ..])
        {
            WarnOfUnwritten(_isAbandoned ? [] : Items.All);
            _isAbandoned = true;
            Items.Remove(static _ => true, failure: "The grain was deactivated.");
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "{Grain} has staged {Count} items that were never published, the first for {Stream}. After GranaryOutbox.Add, write a state " +
        "in Granary's grain storage, or call Clear.")]
    private static partial void LogUnwritten(ILogger logger, GrainId grain, int count, StreamId stream);

    private IStorage? StorageOf(TrackedState state) => model!.StatesIn(Grain!).FirstOrDefault(state.IsObjectOf);

    private string? FindOutboxError()
    {
        if (model!.OutboxError != "")
        {
            return model.OutboxError;
        }

        if (!_hasJoined)
        {
            return "its constructor takes neither a state nor the outbox. Add a parameter of the type GranaryOutbox";
        }

        if (_states is [] && !Array.Exists(model.States, state => silo.Models.StorageKindOf(state.Storage) == StorageKind.Granary))
        {
            return "it has read no state from Granary's grain storage. Store its state there, or publish with OnNextAsync";
        }

        return Array.Exists(_states, state => state.IsWrapped && StorageOf(state) is null) ? CopyError : null;
    }

    private void WarnOfUnwritten(IEnumerable<StagedItem> dropped)
    {
        if (dropped.Where(static item => item.StateKey is null).ToList() is [var first, ..] unwritten)
        {
            LogUnwritten(silo.Logger, id, unwritten.Count, first.Stream);
        }
    }

    private void RequireNoOtherCallHalfway()
    {
        var current = GrainCall.OfFlow;
        foreach (var call in _calls)
        {
            if (call != current && (call.IsHalfway || call == Txn?.Call))
            {
                throw new InvalidOperationException(
                    $"{id} is in the middle of a call that uses its outbox, so an interleaving call or timer cannot write. Remove " +
                    "[AlwaysInterleave] from the method, Interleave from the timer, or AllowCallChainReentrancy from the call. In an " +
                    "IAsyncEnumerable, write before each yield.");
            }
        }
    }
}

/// <summary>One call of a grain. Timers, reminders and deliveries are calls too.</summary>
internal sealed class GrainCall
{
    private static readonly AsyncLocal<GrainCall?> Flowing = new();

    /// <summary>The call that has started the current asynchronous flow. It may have ended.</summary>
    public static GrainCall? OfFlow
    {
        get => Flowing.Value;
        set => Flowing.Value = value;
    }

    /// <summary>Whether it has begun to stage items that no write has tried to store.</summary>
    public bool IsHalfway { get; set; }
}
