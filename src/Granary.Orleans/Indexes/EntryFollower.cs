using Granary.Client;

namespace Granary.Orleans.Indexes;

/// <summary>Watches the folder of each index for entries that are deleted without a marked write, and for those of other builds.</summary>
/// <remarks>Queries do not wait for it. The start of a silo and each advance of a record do, so no deletion is skipped.</remarks>
internal sealed class EntryFollower(IGranaryClient client, IndexKeys keys, StateFollower states, IndexDefinitions definitions)
{
    // A pass repairs more deletions of one revision with less memory than their suspects would take.
    private const int MaxDeletions = 10_000;

    // The other watch usually has the same revision by then, which saves a mark.
    private static readonly TimeSpan MarkDelay = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(2);

    /// <summary>Follows the index's folder until this build leaves it, or the watch must start again.</summary>
    public async Task Follow(StateIndex index, CancellationToken cancellationToken)
    {
        var (folder, changes) = (index.Folder, index.Changes);
        try
        {
            var options = WatchOptions.After(changes.EntriesRevision) with { ReportProgress = true };
            var updates = client.WatchAsync(KeyRange.Prefix(folder.Prefix), options, cancellationToken);
            if (await client.GetAsync(folder.Departure, cancellationToken) is null)
            {
                await foreach (var update in updates)
                {
                    if (update.Events.Any(change => change.Key == folder.Departure && !change.IsDeletion))
                    {
                        break;
                    }

                    await Take(index, folder, update.Events, cancellationToken);
                    (changes.EntriesRevision, changes.EntriesFailure) = (update.Revision, null);
                }
            }

            await definitions.Move(index, folder, cancellationToken);
        }
        catch (StoreResetException)
        {
            changes.EntriesRevision = (await client.RangeAsync(folder.Probe, cancellationToken: cancellationToken)).Revision;
        }
        catch (CompactedException exception)
        {
            changes.EntriesRevision = Math.Max(exception.CompactRevision - 1, changes.EntriesRevision + 1);
        }
        catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
        {
            changes.EntriesFailure = exception.Message;
            throw;
        }
    }

    /// <summary>Waits until both followers have reached the present. Returns the latest revision that the entries reflect.</summary>
    /// <exception cref="IndexNotReadyException">The watch of the entries has failed.</exception>
    public async Task<long> CatchUp(StateIndex index, CancellationToken cancellationToken)
    {
        var (folder, changes) = (index.Folder, index.Changes);
        var revision = (await client.Txn().Then(Op.Put(folder.Probe, default), states.Mark.Put).CommitAsync(cancellationToken)).Revision;
        await states.Reach(revision, isMarked: true, cancellationToken);
        while (changes.EntriesRevision < revision && index.Folder == folder)
        {
            if (changes.EntriesFailure is { } failure)
            {
                throw new IndexNotReadyException($"The {index} cannot follow the changes of its entries: {failure}");
            }

            await Task.Delay(PollInterval, cancellationToken);
        }

        return changes.Settled(revision);
    }

    private async Task Take(StateIndex index, IndexFolder folder, IReadOnlyList<WatchEvent> events, CancellationToken cancellationToken)
    {
        var changes = index.Changes;
        var hasSuspects = false;
        var ofEntries = events.Where(change => change.Key.Span.StartsWith(folder.AllEntries.Span));
        foreach (var txn in ofEntries.GroupBy(static change => change.Revision))
        {
            await ReachStates(txn.Key, cancellationToken);
            var writer = changes.WriterOf(txn.Key);
            if (writer == EntryWriter.OtherBuild)
            {
                foreach (var (value, state) in txn.Select(change => keys.Parse(index, change.Key)))
                {
                    changes.AddUnverified(new UnverifiedWrite(state, value, txn.Key));
                }
            }
            else if (writer == EntryWriter.Unmarked)
            {
                var deleted = txn.Where(static change => change.IsDeletion).ToList();
                if (deleted.Count > MaxDeletions)
                {
                    await definitions.Distrust(index, folder, cancellationToken);
                    continue;
                }

                deleted.ForEach(change => changes.AddSuspect(change.Key, txn.Key));
                hasSuspects |= deleted.Count > 0;
            }
        }

        while (hasSuspects && changes.HasTooManyPending)
        {
            await Task.Delay(MarkDelay, cancellationToken);
        }
    }

    private async Task ReachStates(long revision, CancellationToken cancellationToken)
    {
        if (states.Revision >= revision)
        {
            return;
        }

        var reached = states.Reach(revision, isMarked: true, cancellationToken);
        await reached.WaitAsync(MarkDelay, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await states.Reach(revision, isMarked: false, cancellationToken);
    }
}
