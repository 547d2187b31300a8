using Granary.Client;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Indexes;

/// <summary>Chooses the folder of a silo's definition of an index, and deletes those that no silo uses any more.</summary>
/// <remarks>
/// Definitions with the same code share a folder. The code does not show overrides or data, so a sample of the entries must agree too.
/// </remarks>
internal sealed partial class IndexDefinitions(
    IGranaryClient client, IndexKeys keys, CoveredStates covered, IndexEntries repairs, ReleasedIndexes released,
    ILogger<IndexDefinitions> logger)
{
    /// <summary>How long the entries of another definition stay for a rollback. A silo that has it saves its record more often.</summary>
    public static readonly TimeSpan KeepTime = TimeSpan.FromHours(1);

    private const int SampleSize = 32;
    private const int MaxSamplePages = 10;

    /// <summary>Sets the index's ID. Returns its record.</summary>
    public async Task<IndexRecord> Choose(StateIndex index, CancellationToken cancellationToken)
    {
        while (true)
        {
            var (records, _) = await ReadRecords(index, cancellationToken);
            foreach (var (id, record) in records.Where(one => one.Value.Fingerprint == index.Fingerprint))
            {
                index.Id = id;
                if (await Agrees(index, record, cancellationToken))
                {
                    return record;
                }

                LogChanged(logger, index);
            }

            index.Id = index.ReleasedId;
            var created = records.ContainsKey(index.Id) ? null : await released.ReadRecord(index, cancellationToken);
            if (created is null || !await Agrees(index, created, cancellationToken))
            {
                index.Id = Enumerable.Range(0, records.Count + 1)
                    .Select(number => StateIndex.Hash($"{index.Fingerprint} {number}", bytes: 6))
                    .First(id => !records.ContainsKey(id));
                created = new IndexRecord();
            }

            if (await created.Distrusted().TrySave(client, keys.Record(index), index, cancellationToken) is { } saved)
            {
                return saved;
            }
        }
    }

    /// <summary>Deletes all keys of the index except those of the definitions that are in use.</summary>
    public async Task DeleteUnused(StateIndex index, CancellationToken cancellationToken)
    {
        var (records, revision) = await ReadRecords(index, cancellationToken);
        var oldest = DateTimeOffset.UtcNow - KeepTime;

        // A folder of 9241692d has no such record.
        if (records.GetValueOrDefault(index.Id) is not { IsBuilt: true } own || own.CreatedAt > oldest)
        {
            return;
        }

        var used = records.Where(one => one.Key == index.Id || one.Value.UsedAt > oldest).Select(static one => one.Key).ToList();
        var all = KeyRange.Prefix(keys.AllDefinitions(index));
        var kept = used.Select(id => keys.Folder(index, id)).Append(keys.Records(index)).Select(static one => KeyRange.Prefix(one))
            .OrderBy(static range => range.Key)
            .ToList();
        var gaps = kept.Select(static range => range.End).Prepend(all.Key).Zip(kept.Select(static range => range.Key).Append(all.End));
        await client.Txn()
            .If(When.ModRevision(KeyRange.Prefix(keys.Records(index))) < revision + 1)
            .Then([.. gaps.Select(static gap => Op.Delete(KeyRange.Between(gap.First, gap.Second)))])
            .Then([.. records.Keys.Except(used).Select(id => Op.Delete(keys.Records(index) + id))])
            .CommitAsync(cancellationToken);
    }

    [LoggerMessage(1, LogLevel.Information, "The selector of the {Index} has the same code, but gives states other values.")]
    private static partial void LogChanged(ILogger logger, StateIndex index);

    private async Task<(Dictionary<string, IndexRecord> Records, long Revision)> ReadRecords(StateIndex index, CancellationToken token)
    {
        var prefix = keys.Records(index);
        var read = await client.RangeAsync(KeyRange.Prefix(prefix), cancellationToken: token);
        return (read.KeyValues.ToDictionary(record => record.Key.ToString()[prefix.Length..], IndexRecord.Of), read.Revision);
    }

    // Compares the first entries with their states, and the first states with their entries, as far as the record covers them.
    private async Task<bool> Agrees(StateIndex index, IndexRecord record, CancellationToken cancellationToken)
    {
        var first = new RangeOptions { Limit = SampleSize, KeysOnly = true, OmitsCount = true };
        var entries = await client.RangeAsync(KeyRange.Prefix(keys.Entries(index, "")), first, cancellationToken);
        List<(string? Value, Bytes State)> sample = [.. entries.KeyValues.Select(entry => keys.Parse(index, entry.Key))];
        var all = KeyRange.Prefix(keys.States);
        Bytes? next = all.Key;
        for (var pages = 0; next is { } from && pages < MaxSamplePages && sample.Count == entries.KeyValues.Count; pages++)
        {
            var rest = KeyRange.Between(from, all.End);
            (var listed, next) = await covered.List(index, rest, cancellationToken);
            sample.AddRange(listed.Take(SampleSize).Select(static state => ((string?)null, state.Key)));
        }

        return Array.TrueForAll(await Task.WhenAll(sample.Select(one => Check(one.Value, one.State))), static agrees => agrees);

        async Task<bool> Check(string? value, Bytes key)
        {
            var state = await repairs.ReadValues(index, key, cancellationToken);
            if (state is not { ModRevision: > 0, Error: null } || state.ModRevision > record.Revision)
            {
                return true;
            }

            var exist = state.Values.Keys.Select(one => When.Exists(keys.Entry(index, one, key)));
            var read = await client.Txn().If([.. exist]).Else(Op.Range(key, first)).CommitAsync(cancellationToken);
            var hasChanged = !read.HasSucceeded && read.Results[0].Range!.KeyValues.SingleOrDefault()?.ModRevision != state.ModRevision;
            return hasChanged || (read.HasSucceeded && (value is null || state.Values.ContainsKey(value)));
        }
    }
}
