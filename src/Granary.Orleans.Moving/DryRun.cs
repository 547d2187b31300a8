using System.Collections.Concurrent;
using Granary.Client;
using Granary.Orleans.Indexes;
using Granary.Orleans.Moving.Listing;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Providers;

namespace Granary.Orleans.Moving;

/// <summary>Reads what a move would read, and reports what would fail. It needs no started silo, and writes nothing.</summary>
internal sealed class DryRun(
    GranaryMoveOptions options,
    MovedStorages storages,
    MoveObstacles obstacles,
    StartVerdicts verdicts,
    OldListings listings,
    ReminderCopy reminders,
    ServingSilos silos,
    IEnumerable<StateIndex> indexes,
    IServiceProvider services,
    ILogger<DryRun> logger)
{
    // Beyond its key and its value. The estimate assumes that nothing compresses.
    private const int BytesPerKey = 64;
    private const int BytesPerReminder = 200;
    private const long DefaultQuotaBytes = 2L << 30;

    // The rest is for the history of the application's writes, and for its queues.
    private const double UsableShare = 0.75;

    private static readonly string[] StoragesOfUseGranary =
        [ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME];

    private readonly MoveTally _tally = new(options);
    private readonly Dictionary<StateIndex, IndexFindings> _indexes =
        indexes.ToDictionary(static one => one, static _ => new IndexFindings());
    private long _bytes;

    public async Task<GranaryMoveReport> Run(CancellationToken cancellationToken)
    {
        _tally.Problems.AddRange([.. obstacles.OfProviders(), .. obstacles.OfSerializers()]);
        await Try("the configuration", async () => _tally.Problems.AddRange(await obstacles.OfCutOver(cancellationToken)));
        await Try("the old membership table", () => CheckClustering(cancellationToken));
        await Try("the old reminders", async () => _bytes += (await reminders.ReadOld(cancellationToken)).Count * (long)BytesPerReminder);
        foreach (var pair in storages.All)
        {
            await Try($"the old {pair.Data}", () => CheckStorage(pair, cancellationToken));
        }

        _tally.Notes.Add($"The move includes only these: {string.Join(", ", storages.AllData)}.");
        _tally.Notes.AddRange(verdicts.Excluded(storages.AllData).Select(static data => $"The {data} does not move."));
        _tally.Problems.AddRange(_indexes.SelectMany(static index => index.Value.Describe(index.Key)));
        await Try("the quota", () => CheckQuota(cancellationToken));
        var duration = MoveDuration.Describe(MoveDuration.Of(_tally.Report().Moved));
        _tally.Notes.Add($"FinishAsync will take about {duration}. Until it returns, queries and new unique values are refused.");
        return _tally.Report();

        async Task Try(string subject, Func<Task> check)
        {
            try
            {
                await check();
            }
            catch (Exception failure) when (!cancellationToken.IsCancellationRequested)
            {
                _tally.Problems.Add($"Cannot check {subject}: {failure.Message}");
            }
        }
    }

    private async Task CheckClustering(CancellationToken cancellationToken)
    {
        if (await silos.EverInOldTable(cancellationToken) is null or [])
        {
            _tally.Notes.Add("No old silo is listed, so a start cannot detect one. Check the old clustering provider and the ClusterId.");
        }
    }

    private async Task CheckStorage(StoragePair pair, CancellationToken cancellationToken)
    {
        if (!StoragesOfUseGranary.Contains(pair.Name) && pair.Old is not Storage.GranaryGrainStorage)
        {
            _tally.Notes.Add($"When you remove the old provider '{pair.Name}', add AddGranaryGrainStorage(\"{pair.Name}\").");
        }

        if (await listings.Of(pair, cancellationToken) is not { } states)
        {
            _tally.Notes.Add(GranaryMove.Unlisted(pair));
            return;
        }

        if (states.Storage.SoleUsers is null && !await states.List(withPayloads: false, cancellationToken).AnyAsync(cancellationToken))
        {
            _tally.Notes.Add($"The old provider '{pair.Name}' has no states. If it should, check its connection and its keys.");
        }

        var reader = new RowReader(options, states, listings.ConverterOf(pair), _tally);
        await new BulkCopy($"Checking the states of '{pair.Name}'", logger).Run(
            states.List(withPayloads: true, cancellationToken),
            (row, _) =>
            {
                Check(pair, states.Attribute(row), row, reader);
                return Task.FromResult(false);
            },
            cancellationToken);
    }

    private void Check(StoragePair pair, Attribution attribution, OldRow row, RowReader reader)
    {
        if (attribution.IsOutside(pair.Name))
        {
            return;
        }

        if (reader.OwnerOf(attribution) is not { } owner)
        {
            reader.CountUnknownOwner(row, attribution);
        }
        else if (owner.Storage == pair.Name && reader.Convert(row, owner) is var (value, state))
        {
            _tally.CountMoved();
            var keyBytes = pair.Own.KeyOf(owner.StateName, owner.Grain).Length + BytesPerKey;
            var entries = _indexes.Sum(index => index.Value.Add(index.Key, row, state));
            Interlocked.Add(ref _bytes, value.Length + keyBytes + (entries * 2L * keyBytes));
        }
    }

    private async Task CheckQuota(CancellationToken cancellationToken)
    {
        var quota = services.GetService<ConfiguredQuota>() ?? ConfiguredQuota.OfRemoteStore;
        var needed = _bytes;
        if (quota == ConfiguredQuota.OfRemoteStore)
        {
            var status = await services.GetRequiredService<IGranaryClient>().GetStatusAsync(cancellationToken);
            quota = quota with { Bytes = status.QuotaBytes == 0 ? DefaultQuotaBytes : status.QuotaBytes };
            needed += status.DatabaseBytesInUse;
        }

        var mebibytes = (long)Math.Ceiling(needed / UsableShare / (1 << 20));
        var isTooSmall = quota.Bytes > 0 && needed > quota.Bytes * UsableShare;
        if (isTooSmall && !quota.GrowsWithDisk)
        {
            _tally.Problems.Add(
                $"The store may need a quota of {mebibytes} MiB, and has {quota.Bytes >> 20}. Raise Granary:QuotaBackendBytes " +
                "(--quota-backend-bytes).");
        }
        else
        {
            _tally.Notes.Add($"The store may need a quota of {mebibytes} MiB{(isTooSmall ? ", and so a disk of four times that" : "")}.");
        }
    }

    // The values themselves stay out of the report, which is likely to be logged.
    private sealed class IndexFindings
    {
        private readonly ConcurrentDictionary<UInt128, string> _holders = new();
        private readonly ConcurrentQueue<string> _duplicates = new();
        private readonly ConcurrentQueue<string> _rejections = new();

        /// <summary>Returns the number of the state's entries.</summary>
        public int Add(StateIndex index, OldRow row, object? state)
        {
            try
            {
                var values = index.ValuesOf(state).Keys;
                foreach (var value in values.Where(index.IsExclusive).Select(Hashes.Of).Where(value => !_holders.TryAdd(value, row.Key)))
                {
                    _duplicates.Enqueue($"{_holders[value]} and {row}");
                }

                return values.Count;
            }
            catch (ArgumentException rejection)
            {
                _rejections.Enqueue($"{row}: {rejection.Message}");
                return 0;
            }
        }

        public IEnumerable<string> Describe(StateIndex index)
        {
            if (_duplicates.TryPeek(out var pair))
            {
                yield return $"The unique {index} would have {_duplicates.Count} duplicates, such as in {pair}. Change one state of each.";
            }

            if (_rejections.TryPeek(out var rejection))
            {
                yield return $"{_rejections.Count} states would block the {index} until you change them, such as {rejection}";
            }
        }
    }
}
