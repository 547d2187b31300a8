using System.Globalization;
using Granary.Orleans.Moving.Listing;
using Granary.Orleans.Moving.Phases;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Finds out whether the old release has served since the move began, as it does after a rollback.</summary>
/// <remarks>
/// That release knows nothing of the move, so only the old store can tell. A fingerprint of its content is exact. Without one, a new row in
/// the old membership table counts as a change. So it does after the move has finished, when the team may be deleting the old data.
/// </remarks>
internal sealed class OldStoreChanges(
    GranaryMoveOptions options, MovedStorages storages, OldListings listings, ReminderCopy reminders, ServingSilos silos)
{
    public async Task<OldStoreView> Inspect(
        MoveProgress progress, IReadOnlyList<Judged> providers, ProviderRole role, CancellationToken cancellationToken)
    {
        var view = new OldStoreView { Silos = await silos.EverInOldTable(cancellationToken) };
        var strangers = view.Silos?.Except(progress.ReturningSilos).ToList() ?? [];
        var hasNewSilo = progress.IsUnrecorded
            ? await silos.HasOldOneStartedLater(progress.ReturningSilos, cancellationToken)
            : progress.Record.Silos is { } known && strangers.Except(known).Any();

        // An old release that has only read leaves the content as it was, but the team may still want to give up the attempt.
        var isGivenUp = hasNewSilo && role == ProviderRole.MoveIn && options.Attempt > progress.Record.Attempt;
        foreach (var (data, phase, verdict) in providers)
        {
            var isFinished = verdict is Verdict.Continue or Verdict.CopyBack && phase != MovePhase.Moving;
            var mayIncludeOthers = (phase, verdict) is (MovePhase.Native, Verdict.CopyBack);
            var then = progress.Record.Of(data)?.Content;

            // A provider that had nothing may have had the wrong connection or keys, so it is read after the move too.
            var isSkipped = isFinished && role == ProviderRole.MoveIn && then is not { Count: 0 };
            var now = isSkipped ? null : await Read(data, mayIncludeOthers, view, cancellationToken);
            var hasChanged = (verdict, then, now) switch
            {
                (Verdict.Begin or Verdict.StartOver, _, _) => false,
                (Verdict.Choose, _, _) => true,
                _ when phase == MovePhase.Native => now is { Count: > 0 },
                (_, not null, not null) => now != then || isGivenUp,
                (_, { Count: 0 }, null) when storages.Find(data.Storage) is { } pair && listings.Known(pair) is null => true,
                _ => hasNewSilo,
            };
            view.Contents[data] = now;
            if (hasChanged)
            {
                view.Changed.Add(data);
            }
        }

        var evidence = view.Changed.Select(data => view.Contents[data]?.Hash ?? string.Join(' ', strangers));
        view.Entry = $"changes/{(uint)Hashes.Of(string.Join(' ', evidence)):x8}";
        view.IsAccepted = view.Changed is [] || options.Abandoned.Contains(view.Entry);
        return view;
    }

    private static Fingerprint Of(long count, UInt128 sum) => new(count, sum.ToString("x32", CultureInfo.InvariantCulture));

    // The hash is a sum, because the order of a listing varies.
    private async Task<Fingerprint?> Read(MovedData data, bool mayIncludeOthers, OldStoreView view, CancellationToken cancellationToken)
    {
        var (count, sum) = (0L, UInt128.Zero);
        if (storages.Find(data.Storage) is not { } pair)
        {
            view.Reminders = await reminders.ReadOld(cancellationToken);
            foreach (var one in view.Reminders)
            {
                sum += Hashes.Of(FormattableString.Invariant($"{one.GrainId} {one.ReminderName} {one.StartAt.Ticks} {one.Period.Ticks}"));
            }

            return Of(view.Reminders.Count, sum);
        }

        try
        {
            // The rows of a storage that stays with the old provider keep changing, and may be among these.
            var states = await listings.Of(pair, cancellationToken);
            if (states is null || (!mayIncludeOthers && states.Storage.Siblings.Any(name => storages.Find(name) is null)))
            {
                return null;
            }

            await foreach (var row in states.List(withPayloads: false, cancellationToken).Where(static row => row.Version is not null))
            {
                count++;
                sum += Hashes.Of($"{row.Key} {row.Version}");
            }

            return Of(count, sum);
        }
        catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
        {
            throw new OrleansConfigurationException(
                $"Cannot list the old states of the {data}. Check its connection. If its database allows no listing, " +
                $"{GranaryMoveOptions.RemedyOf(OldListings.EntryOf(pair.Name))}. {failure.Message}",
                failure);
        }
    }
}

/// <summary>What one inspection has found in the old store.</summary>
internal sealed class OldStoreView
{
    /// <summary>The old store was unreachable, so the record keeps what it has.</summary>
    public bool IsUnread { get; init; }

    public string[]? Silos { get; init; }

    /// <summary>Null for a provider that was not listed.</summary>
    public Dictionary<MovedData, Fingerprint?> Contents { get; } = [];

    /// <summary>Null if they were not read.</summary>
    public IList<ReminderEntry>? Reminders { get; set; }

    /// <summary>The providers that may have data which is newer than Granary's.</summary>
    public List<MovedData> Changed { get; } = [];

    /// <summary>The entry of <see cref="GranaryMoveOptions.Abandoned"/> that gives up exactly these changes.</summary>
    public string Entry { get; set; } = "";

    /// <summary>Whether there are no changes, or the application has given them up.</summary>
    public bool IsAccepted { get; set; } = true;
}
