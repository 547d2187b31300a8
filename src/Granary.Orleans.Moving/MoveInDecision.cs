using Granary.Client;
using Granary.Orleans.Moving.Phases;

namespace Granary.Orleans.Moving;

/// <summary>What a start with <c>MoveToGranary()</c> makes of its verdicts and of the old store's content. It calls no store.</summary>
internal sealed class MoveInDecision(
    GranaryMoveOptions options, MoveKeys keys, MoveProgress progress, List<Judged> providers, OldStoreView view)
{
    /// <summary>Null if the silo may start.</summary>
    public string? Refusal
    {
        get
        {
            var keep = $"To keep what Granary has, and lose the old provider's version of it, {GranaryMoveOptions.RemedyOf(view.Entry)}.";

            // No attempt has written this data, so no attempt deletes it.
            if (!view.IsAccepted && providers.Find(static one => one.Verdict == Verdict.Choose) is { } native)
            {
                return $"The application has used Granary's {native.Data} without a move, so both stores have data of their own. To " +
                    $"take the old provider's, move into an empty store, or delete the keys under {keys.Of(native.Data).Key}. {keep}";
            }

            if (IsNewAttempt)
            {
                return Discarded is [_, ..] || !providers.Exists(static one => one.Verdict == Verdict.Continue) ? null
                    : $"{nameof(GranaryMoveOptions)}.{nameof(options.Attempt)} asks to start over, but Granary may have the only " +
                    $"current data. To keep that, set it back to {progress.Record.Attempt}. To start over, move into an empty store.";
            }

            var startOver = $"set {nameof(GranaryMoveOptions)}.{nameof(options.Attempt)} to {progress.Record.Attempt + 1}";
            if (providers.Find(static one => one.Verdict == Verdict.StartOver) is { } outdated)
            {
                var cause = outdated.Phase == MovePhase.Left
                    ? "The application has left this store"
                    : "This store has been used for a rehearsal";
                return $"{cause}, so its data of the {outdated.Data} is outdated. To delete that and move in again, {startOver}.";
            }

            return view.IsAccepted ? null
                : $"The old provider of the {view.Changed[0]} has been used since the move began, as after a rollback, or has another " +
                $"connection. To delete what that attempt has stored in Granary, and move again, {startOver}. {keep}";
        }
    }

    /// <summary>The providers whose data in Granary this start deletes.</summary>
    public List<MovedData> Discarded => field ??= IsNewAttempt ? [.. providers.Where(IsOutdated).Select(static one => one.Data)] : [];

    private bool IsNewAttempt => options.Attempt > progress.Record.Attempt && !options.IsRehearsal;

    /// <summary>Returns the operations that record the decision, which are none for most starts.</summary>
    public Operation[] Operations(MovedStorages storages, IEnumerable<MovedData> excluded)
    {
        List<Operation> operations = [.. Discarded.SelectMany(Deletions)];
        operations.AddRange(excluded.Select(keys.Excluded).Where(key => !progress.Has(key)).Select(static key => Op.Put(key, default)));
        var record = progress.Record with { Attempt = Math.Max(options.Attempt, progress.Record.Attempt), Silos = view.Silos };
        foreach (var (data, phase, _) in providers)
        {
            // The content of a finished provider is not read, and stays recorded for a move back.
            var isUnread = view.IsUnread || (phase is MovePhase.Finished or MovePhase.Alone && !view.Changed.Contains(data));
            var content = isUnread ? record.Of(data)?.Content : view.Contents.GetValueOrDefault(data);
            record = record.With(data, new ProviderRecord(storages.OldTypeOf(data), content, options.IsRehearsal));
            if (phase == MovePhase.Unchecked && progress.IsUnrecorded && !Discarded.Contains(data))
            {
                operations.Add(Op.Put(keys.Finished(data), nameof(MovePhase.Unchecked)));
            }
        }

        if (Discarded is [_, ..])
        {
            operations.AddRange(Op.Delete(keys.AllFinished), Op.Delete(keys.Directories));
        }

        if (Discarded is [_, ..] || !progress.Has(keys.Phase))
        {
            operations.Add(Op.Put(keys.Phase, options.IsRehearsal ? MoveKeys.Rehearsal : MoveKeys.MovedIn));
        }

        var isRecorded = operations is [] && record.Encode() == progress.Record.Encode();
        return isRecorded ? [] : [.. operations, Op.Put(keys.Record, record.Encode()), Op.Delete(KeyRange.Prefix(keys.ReturningSilos))];
    }

    // A rollback abandons the whole attempt, also the providers to which the old release has written nothing.
    private bool IsOutdated(Judged provider)
    {
        var isAbandoned = provider.Phase == MovePhase.Moving || view.Changed.Contains(provider.Data);
        return provider.Verdict == Verdict.StartOver || (!view.IsAccepted && provider.Verdict == Verdict.Continue && isAbandoned);
    }

    private Operation[] Deletions(MovedData data) =>
    [
        Op.Delete(keys.Of(data)),
        Op.Delete(keys.Finished(data)),
        Op.Delete(keys.CopiedBack(data)),
        data.Storage is null ? Op.Delete(keys.RemindersCopied) : Op.Delete(KeyRange.Prefix(keys.TombstonesOf(data.Storage))),
    ];
}
