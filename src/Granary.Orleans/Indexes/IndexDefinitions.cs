using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Chooses the folder of a silo's definition of an index, and deletes those that no silo uses any more.</summary>
/// <remarks>
/// Builds whose selectors have the same code share a folder, until an <see cref="IndexCheck"/> finds a difference. The build that finds it
/// leaves for a folder of its own. The same txn fences its silos and distrusts the record, so the others remove what it has written.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle.")]
internal sealed partial class IndexDefinitions(
    IGranaryClient client, IndexKeys keys, StateFollower follower, StoredStates states, ILogger<IndexDefinitions> logger)
{
    /// <summary>How long the entries of another definition stay for a rollback. A silo that has it saves its record more often.</summary>
    public static readonly TimeSpan KeepTime = TimeSpan.FromHours(1);

    private readonly SemaphoreSlim _moves = new(1);

    /// <summary>Returns the folder for this build and its record, which it creates if necessary.</summary>
    public async Task<(IndexFolder Folder, IndexRecord Record)> Choose(StateIndex index, CancellationToken cancellationToken)
    {
        while (true)
        {
            var (records, _) = await ReadRecords(index, cancellationToken);
            var candidates = await Task.WhenAll(records.Where(one => one.Value.IsOf(index)).Select(one => Inspect(one.Key, one.Value)));
            var hasLeft = Array.Exists(candidates, static one => one.IsLeft);
            var chosen = candidates.Where(one => !one.IsLeft && (one.IsKnown || !hasLeft))
                .OrderByDescending(static one => (one.IsKnown, one.Record.Revision > 0, one.Record.UsedAt))
                .FirstOrDefault();
            if (chosen is not null)
            {
                return (chosen.Folder, chosen.Record);
            }

            var fingerprint = hasLeft ? index.OwnFingerprint : index.Fingerprint;
            var id = Enumerable.Range(0, records.Count + 1)
                .Select(number => StateIndex.Hash($"{fingerprint} {number}", bytes: 6))
                .First(id => !records.ContainsKey(id));
            var folder = new IndexFolder(keys, index, id);

            // If only the record of a folder has been deleted, its departure would fence this attempt forever.
            await client.Txn().If(When.IsMissing(folder.Record)).Then(Op.Delete(folder.Departure)).CommitAsync(cancellationToken);
            var created = new IndexRecord { Key = folder.Record, Fingerprint = fingerprint };
            if (await created.TrySave(client, index, folder, cancellationToken) is { } saved)
            {
                return (folder, saved);
            }
        }

        async Task<Candidate> Inspect(string id, IndexRecord record)
        {
            var folder = new IndexFolder(keys, index, id);
            var read = await client.Txn().If(folder.Fence).Then(Op.Range(folder.Check)).CommitAsync(cancellationToken);
            var hasCheck = read.HasSucceeded && read.Results[0].Range!.KeyValues.Count > 0;
            return new Candidate(folder, record, IsLeft: !read.HasSucceeded, hasCheck || record.Fingerprint == index.OwnFingerprint);
        }
    }

    /// <summary>Takes all silos of this build out of a folder in which the entries of a state are not those that it computes.</summary>
    public async Task Leave(StateIndex index, IndexFolder folder, Bytes state, CancellationToken cancellationToken)
    {
        if (await Distrust(index, folder, cancellationToken, Op.Put(folder.Departure, default), Op.Delete(folder.Check)))
        {
            LogLeft(logger, index, states.Parse(state)?.Grain);
        }

        await Move(index, folder, cancellationToken);
    }

    /// <summary>Takes this silo out of a folder that its build has left.</summary>
    public async Task Move(StateIndex index, IndexFolder left, CancellationToken cancellationToken)
    {
        await _moves.WaitAsync(cancellationToken);
        try
        {
            if (index.Folder == left)
            {
                var (folder, _) = await Choose(index, cancellationToken);
                await follower.Switch(index, folder, cancellationToken);
            }
        }
        finally
        {
            _moves.Release();
        }
    }

    /// <summary>Makes a folder need a pass over all entries and states. Returns false if this build has left it.</summary>
    public async Task<bool> Distrust(StateIndex index, IndexFolder folder, CancellationToken cancellationToken, params Operation[] further)
    {
        while (await client.GetAsync(folder.Departure, cancellationToken) is null)
        {
            var (record, _, _) = await IndexRecord.Read(client, folder, cancellationToken);
            var distrust = client.Txn().If(folder.Fence, record.IsUnchanged).Then([record.Distrusted().ToPut(index), .. further]);
            if ((await distrust.CommitAsync(cancellationToken)).HasSucceeded)
            {
                index.Changes.RequestCheck();
                return true;
            }
        }

        return false;
    }

    /// <summary>Deletes all keys of the index except those of the definitions that are in use.</summary>
    public async Task DeleteUnused(StateIndex index, CancellationToken cancellationToken)
    {
        var folder = index.Folder;
        var (records, revision) = await ReadRecords(index, cancellationToken);
        var oldest = DateTimeOffset.UtcNow - KeepTime;

        // A folder of 0.2.0-alpha.0.1373 has no such record, and stays as long for a rollback.
        if (records.Values.FirstOrDefault(one => one.Key == folder.Record) is not { IsBuilt: true } own || own.CreatedAt > oldest)
        {
            return;
        }

        var used = records.Where(one => one.Value.Key == own.Key || one.Value.UsedAt > oldest).Select(static one => one.Key).ToList();
        var all = KeyRange.Prefix(keys.AllDefinitions(index));
        var kept = used.Select(id => new IndexFolder(keys, index, id).Prefix).Append(keys.Records(index))
            .Select(static prefix => KeyRange.Prefix(prefix))
            .OrderBy(static range => range.Key)
            .ToList();
        var gaps = kept.Select(static range => range.End).Prepend(all.Key).Zip(kept.Select(static range => range.Key).Append(all.End));
        var unused = records.Keys.Except(used).Select(id => new IndexFolder(keys, index, id)).ToList();
        await client.Txn()
            .If(When.ModRevision(KeyRange.Prefix(keys.Records(index))) < revision + 1)
            .Then([.. gaps.Select(static gap => Op.Delete(KeyRange.Between(gap.First, gap.Second)))])
            .Then([.. unused.Select(static one => Op.Delete(one.Record))])
            .Then([.. unused.Select(static one => Op.Delete(KeyRange.Prefix(one.Claims)))])
            .CommitAsync(cancellationToken);
        await DeleteOldChecks(folder, cancellationToken);
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Building the {Index} again, because its entries for {Grain} are not those that this build of the application computes. Its " +
        "selector must depend only on what is stored, and no other program may change its keys.")]
    private static partial void LogLeft(ILogger logger, StateIndex index, GrainId? grain);

    // A build that returns later gets a new check.
    private async Task DeleteOldChecks(IndexFolder folder, CancellationToken cancellationToken)
    {
        var read = await client.RangeAsync(KeyRange.Prefix(folder.Builds), cancellationToken: cancellationToken);
        foreach (var check in read.KeyValues.Where(one => one.Key != folder.Probe && one.Key != folder.Check).Select(IndexRecord.Of))
        {
            if (check.UsedAt < DateTimeOffset.UtcNow - KeepTime)
            {
                await client.Txn().If(check.IsUnchanged).Then(Op.Delete(check.Key)).CommitAsync(cancellationToken);
            }
        }
    }

    private async Task<(Dictionary<string, IndexRecord> Records, long Revision)> ReadRecords(StateIndex index, CancellationToken token)
    {
        var prefix = keys.Records(index);
        var read = await client.RangeAsync(KeyRange.Prefix(prefix), cancellationToken: token);
        return (read.KeyValues.ToDictionary(record => record.Key.ToString()[prefix.Length..], IndexRecord.Of), read.Revision);
    }

    /// <param name="Folder">A folder with the same fingerprint.</param>
    /// <param name="Record">Its record.</param>
    /// <param name="IsLeft">Whether this build has left it.</param>
    /// <param name="IsKnown">Whether this build has created or used it.</param>
    private sealed record Candidate(IndexFolder Folder, IndexRecord Record, bool IsLeft, bool IsKnown);
}
