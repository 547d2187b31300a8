using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using Granary.Client;
using Granary.Orleans.Activations;
using Granary.Orleans.Batching;
using Granary.Orleans.Grains;
using Granary.Orleans.Indexes;
using Granary.Orleans.Queries;
using Granary.Orleans.Storage;
using Orleans;
using Orleans.Storage;

namespace Granary.Orleans.Changes;

/// <summary>Updates or clears single states without their grains. It is thread-safe.</summary>
/// <remarks>
/// A unit of work stores the change as it would a grain's, on the condition of the ETag that was read. The txn also has the
/// <see cref="RecoveryNotice"/>, so every silo deactivates the grain, as after a correction in the console.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle.")]
internal sealed class StateChanger<TState>(
    ChangeServices silo, StateChange<TState> change, UpdateJournal? journal, ChangeTally<TState> tally)
{
    private const int MaxAttempts = 50;
    private const int MaxReasonLength = 1000;

    // A grain that writes without a pause always has a write in flight, until it is deactivated.
    private const int AttemptsBeforeNotice = 3;

    private static readonly MethodInfo TryAs =
        typeof(StateChanger<TState>).GetMethod(nameof(Try), BindingFlags.NonPublic | BindingFlags.Instance)!;

    private readonly IStateSelection _selection = change.Source.Selection!;
    private readonly StoreBatcher _batcher = StoreBatcher.Of(silo.Client);
    private readonly ConcurrentDictionary<Type, Attempt> _attempts = new();

    // A state in chunks can have many megabytes.
    private readonly SemaphoreSlim _largeStates = new(2);

    private delegate Task Attempt(Visit visit, KeyValue stored, CancellationToken cancellationToken);

    private bool IsDryRun => change.Options.IsDryRun;

    /// <summary>Counts a state that cannot be changed as a failure. It throws only what would happen to the next state too.</summary>
    public async Task Change(Bytes key, bool isRetry, CancellationToken cancellationToken)
    {
        if (silo.States.Parse(key) is not { } address)
        {
            return;
        }

        var visit = new Visit(key, address, isRetry);
        for (var attempt = 1; journal is null || await journal.IsDue(key, isRetry, cancellationToken); attempt++)
        {
            try
            {
                await Read(visit, cancellationToken);
                return;
            }
            catch (InconsistentStateException) when (attempt < MaxAttempts)
            {
                if (attempt >= AttemptsBeforeNotice)
                {
                    await _batcher.Write(NoticeOf(visit), cancellationToken);
                }
            }
            catch (Exception failure) when (IsOfState(failure) && !cancellationToken.IsCancellationRequested)
            {
                var reason = failure.Message[..Math.Min(failure.Message.Length, MaxReasonLength)];
                if (IsDryRun || journal is null || await journal.Fail(key, isRetry, reason, cancellationToken))
                {
                    tally.AddFailure(new ChangeFailure(address.Grain, address.StateName, reason));
                }

                return;
            }
        }
    }

    private static bool IsOfState(Exception failure) => failure switch
    {
        GranaryException ofStore => StoreFaultLog.IsOverLimit(ofStore),
        IndexNotReadyException or ObjectDisposedException or OutOfMemoryException => false,
        _ => true,
    };

    private async Task Read(Visit visit, CancellationToken cancellationToken)
    {
        var stored = await _batcher.Get(visit.Key, cancellationToken);
        if (stored is not { Value.IsEmpty: true })
        {
            await Dispatch(visit, stored, cancellationToken);
            return;
        }

        await _largeStates.WaitAsync(cancellationToken);
        try
        {
            await Dispatch(visit, await visit.Address.Storage.Read(visit.Key, cancellationToken), cancellationToken);
        }
        finally
        {
            _largeStates.Release();
        }
    }

    private Task Dispatch(Visit visit, KeyValue? stored, CancellationToken cancellationToken)
    {
        var type = stored is null ? null : silo.TypeOf(visit.Address, stored.Value);
        if (type is null || !_selection.MayHave(type))
        {
            return Pass(visit, cancellationToken);
        }

        var attempt = _attempts.GetOrAdd(type, static (type, self) => TryAs.MakeGenericMethod(type).CreateDelegate<Attempt>(self), this);
        return attempt(visit, stored!, cancellationToken);
    }

    private async Task Try<TStored>(Visit visit, KeyValue stored, CancellationToken cancellationToken)
    {
        var (storage, name, grain) = visit.Address;
        var memory = new GrainState<TStored> { ETag = ETags.Of(stored.ModRevision), RecordExists = true };
        GranaryGrainStorage.Fill(memory, storage.Deserialize<TStored>(stored.Value));
        var rules = silo.Units.RulesOf(typeof(TStored));
        if (!_selection.Matches(change.Range, visit.Key, memory.State) || rules.ExpiryOf(memory.State) <= silo.Units.Clock.GetUtcNow())
        {
            await Pass(visit, cancellationToken);
            return;
        }

        RequireChangeable(silo.Units.Models.StateOf(grain, storage.Name, name)?.Kind);
        var unit = silo.Units.Outside(grain, memory: null, typeof(TStored));
        unit.Adopt(storage, name, memory);
        if (change.Update is { } update && !Apply(update, memory, storage))
        {
            tally.AddUnchanged();
            await Pass(visit, cancellationToken);
            return;
        }

        var isClear = change.Update is null;
        if (IsDryRun)
        {
            _ = isClear ? null : rules.ValuesOf(memory.State, grain);
            var after = isClear ? default : ContentOf(memory.State);
            tally.AddChanged(() => new(grain, name, ContentOf(storage.Deserialize<TStored>(stored.Value)), after));
            return;
        }

        var part = NoticeOf(visit).With(journal?.PartOf(visit.Key, visit.IsRetry));
        var marker = change.IncludesMessages ? silo.Messages.MarkerOf(grain, visit.Key) : null;
        await unit.Store(storage, name, memory, isClear, part.With(marker), cancellationToken);
        tally.AddChanged(describe: null);

        static TState? ContentOf(TStored? state) => (TState?)DeclaredState.Unwrap(state);
    }

    // A transactional state has the records by which other grains commit.
    private void RequireChangeable(StateKind? kind)
    {
        if (kind == StateKind.Transactional || (kind == StateKind.Journal && change.Update is not null))
        {
            throw new InvalidOperationException("Only its grain's transactions or events may change this state. Call the grain instead.");
        }
    }

    // Returns whether the state has changed. The stored text may be that of an earlier release, so it cannot tell.
    private static bool Apply<TStored>(Func<TState, TState> update, GrainState<TStored> memory, GranaryGrainStorage storage)
    {
        if (memory.State is not TState state)
        {
            throw new InvalidOperationException(
                "The state is null, or is that of an event-sourced grain, which only its events may change. Call the grain instead.");
        }

        var before = storage.SerializeContent(memory);
        memory.State = update(state) is TStored updated
            ? updated
            : throw new InvalidOperationException($"The function must return a {typeof(TStored).Name}. ClearAsync deletes states.");
        return !before.Span.SequenceEqual(storage.SerializeContent(memory).Span);
    }

    private Task Pass(Visit visit, CancellationToken cancellationToken) =>
        journal is null || IsDryRun ? Task.CompletedTask : journal.Pass(visit.Key, visit.IsRetry, cancellationToken);

    private StoreWrite NoticeOf(Visit visit) =>
        new(visit.Key, visit.Key.Length) { Notice = new(silo.Keys.Recoveries, $"{visit.Address.Grain}") };

    private sealed record Visit(Bytes Key, StateAddress Address, bool IsRetry);
}
