using System.Collections.Concurrent;
using System.Globalization;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Writes the entries of the states that are newer than an index's record. The record has its position, so it resumes.</summary>
internal sealed partial class IndexPass(
    StateIndex index, IGranaryClient client, IndexKeys keys, IndexEntries entries, StoredStates states, StateTypes types,
    ILogger<IndexPass> logger)
{
    private const int MaxListedDuplicates = 100;
    private const int ConcurrentStates = 200;

    private static readonly RangeOptions Page = new() { Limit = 2000, KeysOnly = true };
    private static readonly TimeSpan LockTime = TimeSpan.FromSeconds(10);

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly ConcurrentQueue<string> _duplicates = new();

    /// <summary>Returns when the record has reached a revision or a pass has ended, or if another silo is at work.</summary>
    public async Task Run(long wanted, CancellationToken cancellationToken)
    {
        // The lock only saves work, because each write of the record is conditional.
        await using var held = await client.TryLockAsync(keys.BuildLock(index), LockTime, cancellationToken);
        var read = await client.RangeAsync(keys.Record(index), cancellationToken: cancellationToken);
        var record = IndexRecord.Of(read.KeyValues.SingleOrDefault());
        if (held is null || record.Revision >= wanted)
        {
            return;
        }

        var isFirst = record.Revision == 0;
        var progress = new MessageThrottle(TimeProvider.System, TimeSpan.FromSeconds(10));
        var revision = read.KeyValues.SingleOrDefault()?.ModRevision ?? 0;
        record = record.PassRevision > 0 ? record : record with { PassRevision = read.Revision, IndexedStates = 0 };

        // The record is stored before the first entry, so that a drop of the index makes the next write of the record fail.
        while (await TrySave() && record.PassRevision > 0)
        {
            if ((isFirst || record.IndexedStates > 0) && progress.TryPass())
            {
                LogProgress(logger, index, record.IndexedStates);
            }

            try
            {
                record = await IndexPage(record, cancellationToken);
            }
            catch (UnindexableStateException exception)
            {
                record = record with { Error = exception.Message };
                await TrySave();
                throw;
            }
        }

        if (isFirst && record.PassRevision == 0)
        {
            LogBuilt(logger, index, record.IndexedStates);
        }

        async Task<bool> TrySave()
        {
            var txn = client.Txn().If(When.ModRevision(keys.Record(index)) == revision).Then(Op.Put(keys.Record(index), record.Encode()));
            if (isFirst && record.PassRevision == 0)
            {
                // No running silo has another definition of the index.
                var all = keys.AllDefinitions(index.StateType, index.Name);
                var own = keys.AllOf(index);
                txn.Then(Op.Delete(KeyRange.Between(all.Key, own.Key)), Op.Delete(KeyRange.Between(own.End, all.End)));
            }

            var saved = await txn.CommitAsync(cancellationToken);
            revision = saved.Revision;
            return saved.HasSucceeded;
        }
    }

    [LoggerMessage(1, LogLevel.Information, "Building the {Index}: {Count} states so far.")]
    private static partial void LogProgress(ILogger logger, StateIndex index, long count);

    [LoggerMessage(2, LogLevel.Information, "The {Index} is built, from {Count} states.")]
    private static partial void LogBuilt(ILogger logger, StateIndex index, long count);

    [LoggerMessage(3, LogLevel.Warning, "{Grain} and {Other} have the same value in the unique {Index}. Change one of them.")]
    private static partial void LogDuplicate(ILogger logger, GrainId grain, GrainId other, StateIndex index);

    private async Task<IndexRecord> IndexPage(IndexRecord record, CancellationToken cancellationToken)
    {
        var all = KeyRange.Prefix(keys.States);
        var page = await client.RangeAsync(KeyRange.Between(record.NextKey ?? all.Key, all.End), Page, cancellationToken);
        List<(Bytes Key, StateAddress Address)> changed = [];
        Bytes next = default;
        foreach (var listed in page.KeyValues)
        {
            next = (byte[])[.. listed.Key.Span, 0];
            if (states.Parse(listed.Key) is not { } address)
            {
                continue;
            }

            if (!await types.HasType(index, listed.Key, address, cancellationToken))
            {
                next = KeyRange.Prefix(states.FolderOf(address)).End;
            }
            else if (listed.ModRevision > record.Revision)
            {
                changed.Add((listed.Key, address));
            }
        }

        var parallel = new ParallelOptions { MaxDegreeOfParallelism = ConcurrentStates, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(changed, parallel, (state, token) => IndexState(state.Key, state.Address, token));
        record = record with
        {
            NextKey = next.ToArray(),
            IndexedStates = record.IndexedStates + changed.Count,
            Error = null,
            Kind = record.Kind ?? index.Kind,
            Duplicates = [.. record.Duplicates.Union(_duplicates).Take(MaxListedDuplicates)],
        };
        _duplicates.Clear();
        return page.HasMore ? record : record with { Revision = record.PassRevision, PassRevision = 0, NextKey = null };
    }

    // The state may change meanwhile. Its writer adds the entries of its new values, and those of lost values are only hints.
    private async ValueTask IndexState(Bytes key, StateAddress address, CancellationToken cancellationToken)
    {
        var stored = await address.Storage.Read(key, cancellationToken);
        foreach (var values in ValuesOf(address, stored).Chunk(StoreWrite.MaxOperations / 2))
        {
            await Write(key, address, values, cancellationToken);
        }
    }

    private async Task Write(Bytes key, StateAddress address, KeyValuePair<string, object>[] values, CancellationToken cancellationToken)
    {
        var added = Array.ConvertAll(values, value => keys.Entry(index, value.Key, key));
        Bytes[] claims = index.IsUnique ? Array.ConvertAll(values, value => keys.Entries(index, value.Key)) : [];
        var puts = added.Select(static entry => Op.Put(entry, default));
        var counts = claims.Select(static claim => Op.Range(KeyRange.Prefix(claim), new RangeOptions { CountOnly = true }));
        var write = new StoreWrite(key, 3 * added.Sum(static entry => entry.Length), [.. puts, .. counts]) { Claims = claims };
        var written = await _batcher.Write(write, cancellationToken);
        foreach (var ((encoded, value), count) in values.Zip(written.Results.Skip(added.Length)))
        {
            if (count.Range!.Count > 1 && await entries.FindOtherHolder(index, encoded, key, cancellationToken) is { } other)
            {
                _duplicates.Enqueue(Convert.ToString(value, CultureInfo.InvariantCulture)!);
                LogDuplicate(logger, address.Grain, other, index);
            }
        }
    }

    private Dictionary<string, object> ValuesOf(StateAddress address, KeyValue? stored)
    {
        try
        {
            return index.ValuesOf(index.Deserialize(address.Storage, stored));
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            throw new UnindexableStateException($"Change or clear the state of {address.Grain}, or change the index. {exception.Message}");
        }
    }

    private sealed class UnindexableStateException(string message) : Exception(message);
}
