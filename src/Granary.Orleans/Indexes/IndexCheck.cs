using Granary.Client;
using Granary.Orleans.Batching;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Indexes;

/// <summary>Compares the entries that other builds of the application have written with those that this one computes.</summary>
/// <remarks>
/// The selector's code does not show constants, overrides or the serializer, so builds that share a folder may still disagree. Each build
/// has a record of the revision up to which it has compared the states. A scan covers the past, and the followers report the writes of
/// builds that run concurrently. The check repairs nothing, or two builds would undo each other's repairs. At the first difference, this
/// build leaves the folder.
/// </remarks>
internal sealed partial class IndexCheck(
    StateIndex index, IndexFolder folder, IGranaryClient client, IndexKeys keys, IndexEntries entries, CoveredStates covered,
    EntryFollower follower, IndexDefinitions definitions, ILogger<IndexCheck> logger)
{
    private static readonly RangeOptions Count = new() { CountOnly = true };

    private readonly IndexScan _scan = new(index, folder, client, keys, covered);

    // This build has left the folder, or a pass must repair it first.
    private volatile bool _isStopped;

    /// <summary>Compares all states that are newer than this build's record, unless another silo does.</summary>
    public Task Run(CancellationToken cancellationToken) =>
        _scan.RunLocked($"{folder.Lock}-{index.Build}", () => Scan(cancellationToken), cancellationToken);

    /// <summary>Compares the states that other builds have just written.</summary>
    public async Task Verify(UnverifiedWrite[] writes, CancellationToken cancellationToken)
    {
        var byState = writes.GroupBy(static write => write.State, static write => write.Value).ToList();
        await _scan.InWindows(byState, state => Compare(state.Key, [.. state.OfType<string>()], cancellationToken));
        if (!_isStopped)
        {
            index.Changes.MarkVerified(writes);
        }
    }

    [LoggerMessage(1, LogLevel.Information, "The {Index} agrees with this build of the application, in {Count} states.")]
    private static partial void LogAgreed(ILogger logger, StateIndex index, long count);

    private async Task Scan(CancellationToken cancellationToken)
    {
        var (_, check, revision) = await IndexRecord.Read(client, folder, cancellationToken);
        if (check.Revision >= index.Changes.VerifiedFrom)
        {
            return;
        }

        if (check.PassRevision == 0)
        {
            check = check with { PassRevision = revision, IndexedStates = 0 };
        }

        do
        {
            if (await check.TrySave(client, index, folder, cancellationToken) is not { } saved)
            {
                return;
            }

            var (next, count) = await _scan.VisitPage(
                saved.NextKey, saved.Revision, (state, values) => Compare(state, values ?? [], cancellationToken), cancellationToken);
            check = saved with { NextKey = next, IndexedStates = saved.IndexedStates + count };
        }
        while (check.NextKey is not null && !_isStopped);

        var verified = index.Changes.Verified(await follower.CatchUp(index, cancellationToken));
        var hasFollowed = index.Changes.VerifiedFrom <= check.PassRevision;
        check = check.WithoutPass() with { Revision = hasFollowed ? Math.Max(verified, check.PassRevision) : check.PassRevision };
        if (!_isStopped && await check.TrySave(client, index, folder, cancellationToken) is not null)
        {
            LogAgreed(logger, index, check.IndexedStates);
        }
    }

    // A state that this build cannot read keeps the entries of the one that could.
    private async Task<StateValues> Compare(Bytes key, string[] stored, CancellationToken cancellationToken)
    {
        // A pass may have been at work during the first comparison, so only a second one counts.
        var isConfirming = false;
        while (true)
        {
            var state = await entries.ReadValues(index, key, cancellationToken);
            if (state.IsUnreadable || _isStopped)
            {
                return state;
            }

            var differences = await Differences(key, state, stored, cancellationToken);
            if (differences is null)
            {
                continue;
            }

            if (differences is [] || !await HasUnexplained(differences, cancellationToken))
            {
                return state;
            }

            if (isConfirming)
            {
                _isStopped = true;
                await definitions.Leave(index, folder, key, cancellationToken);
                return state;
            }

            isConfirming = true;
        }
    }

    // Returns null if the state has changed.
    private async Task<List<Difference>?> Differences(Bytes key, StateValues state, string[] stored, CancellationToken cancellationToken)
    {
        List<Difference> differences = [];
        foreach (var values in state.Values.Keys.Union(stored).Where(value => !index.IsObsolete(value)).Chunk(StoreWrite.MaxOperations))
        {
            var wanted = Array.ConvertAll(values, value => folder.Entry(value, key));
            var counts = new StoreWrite(key, wanted.Sum(static one => one.Length), Array.ConvertAll(wanted, one => Op.Range(one, Count)))
            {
                If = [When.ModRevision(key) == state.ModRevision],
            };
            var read = await StoreBatcher.Of(client).Txn(counts, cancellationToken);
            if (!read.HasSucceeded)
            {
                return null;
            }

            for (var i = 0; i < values.Length; i++)
            {
                var exists = read.Results[i].Range!.Count > 0;
                if (exists != state.Values.ContainsKey(values[i]))
                {
                    differences.Add(new Difference(wanted[i], read.Revision));
                }
            }
        }

        return differences;
    }

    // A suspect entry is wrong for every build, and is about to be repaired.
    private async Task<bool> HasUnexplained(List<Difference> differences, CancellationToken cancellationToken)
    {
        await follower.CatchUp(index, cancellationToken);
        var suspects = differences.ConvertAll(one => index.Changes.SuspectsAt(one.Revision, KeyRange.Prefix(one.Entry)));
        var (record, _, _) = await IndexRecord.Read(client, folder, cancellationToken);

        // If the suspects are no longer known, the comparison is repeated with its page.
        if (record.Revision < index.Changes.From || index.Folder != folder || suspects.Contains(null))
        {
            _isStopped = true;
        }

        return !_isStopped && suspects.Exists(static ofEntry => ofEntry is []);
    }

    private readonly record struct Difference(Bytes Entry, long Revision);
}
