using static Granary.Orleans.Moving.Phases.Verdict;

namespace Granary.Orleans.Moving.Phases;

/// <summary>The state machine of a move. Every start of a silo with a Granary provider obeys it, for each provider separately.</summary>
/// <remarks>Invariant: a start serves the newest data, or is refused.</remarks>
internal static class MoveRules
{
    // The rows are the phases. The columns are the roles: move in, rehearsal, move back, Granary, other, missing.
    private static readonly Dictionary<MovePhase, Verdict[]> Table = new()
    {
        [MovePhase.None] = [Begin, Begin, Serve, Serve, Serve, Serve],
        [MovePhase.Excluded] = [Begin, Begin, Serve, RefuseExcluded, Serve, Serve],
        [MovePhase.Native] = [Choose, RefuseUsedStore, CopyBack, Serve, Serve, Serve],
        [MovePhase.Rehearsal] = [StartOver, Serve, RefuseRehearsed, RefuseRehearsed, Serve, Serve],
        [MovePhase.Moving] = [Continue, RefuseUsedStore, CopyBack, RefuseUnfinished, RefuseOldProvider, RefuseUnfinished],
        [MovePhase.Finished] = [Continue, RefuseUsedStore, CopyBack, Serve, RefuseOldProvider, RefuseMissing],
        [MovePhase.Alone] = [Continue, RefuseUsedStore, CopyBack, Serve, RefuseOldProvider, RefuseMissing],
        [MovePhase.Unchecked] = [Continue, RefuseUsedStore, CopyBack, Serve, RefuseOldProvider, RefuseMissing],
        [MovePhase.Left] = [StartOver, RefuseUsedStore, Serve, RefuseLeft, Serve, Serve],
    };

    public static Verdict Of(MovePhase phase, ProviderRole role) => Table[phase][(int)role];

    /// <summary>Returns the cause and the remedy, or null if the verdict is no refusal.</summary>
    public static string? RefusalOf(Verdict verdict, MovedData data, MoveKeys keys) => verdict switch
    {
        RefuseUsedStore => $"This store already has data of the {data}. Rehearse with an empty store.",
        RefuseRehearsed => $"This store has been used for a rehearsal, so its data of the {data} is outdated. Delete the store.",
        RefuseUnfinished => $"The move of the {data} is not finished, so some of its data is only in the old provider. Restore that " +
            "provider and MoveToGranary(), and call GranaryMove.FinishAsync before you remove them.",
        RefuseOldProvider => $"A move has taken the {data} to Granary, but this silo would serve the old provider's outdated data. " +
            "Remove that provider, from the configuration too, if the move is finished. Otherwise include it in MoveToGranary(), or " +
            "return to it with MoveBackFromGranary().",
        RefuseMissing => $"A move has taken the {data} to Granary, but this silo has no provider of that name. Add " +
            $"AddGranaryGrainStorage(\"{data.Storage}\").",
        RefuseExcluded => $"The move to Granary has left out the {data}, so its grains would start empty. Register its old provider, " +
            $"and include it in MoveToGranary(). If it has no states to keep, delete the key {keys.Excluded(data)}.",
        RefuseLeft => $"The application has left this store, so its data of the {data} is outdated. Register the provider to which it " +
            "has moved back, and add MoveToGranary() to move in again.",
        _ => null,
    };
}
