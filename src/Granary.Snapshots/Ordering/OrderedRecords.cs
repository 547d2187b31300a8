using Granary.Storage.Scans;
using Granary.Storage.Stores;

namespace Granary.Snapshots.Ordering;

/// <summary>
/// All records of one state, sorted by revision and sub-revision in bounded memory. Versions are sorted into runs while the store is scanned (the current ones
/// in key order), and the runs are then merged.
/// </summary>
internal sealed class OrderedRecords : IDisposable
{
    private readonly OrderingMemory _memory;
    private readonly EventScan _events;

    private readonly List<LatestScan> _parts = [];

    private OrderedRecords(TemporarySpace space, OrderingMemory memory)
    {
        _memory = memory;
        _events = new EventScan(space, memory.SpoolBytes);
    }

    /// <param name="snapshot">The state; no longer needed afterwards.</param>
    /// <param name="compactedRevision">Versions that are not readable at this revision or later are omitted.</param>
    /// <param name="space">The location for temporary files.</param>
    /// <param name="memory">How much memory to take.</param>
    /// <param name="cancellationToken">A token that cancels the operation.</param>
    public static async Task<OrderedRecords> Gather(
        IStoreSnapshot snapshot, long compactedRevision, TemporarySpace space, OrderingMemory memory, CancellationToken cancellationToken)
    {
        var records = new OrderedRecords(space, memory);
        try
        {
            await records.Scan(snapshot, compactedRevision, space, cancellationToken);
            return records;
        }
        catch
        {
            records.Dispose();
            throw;
        }
    }

    /// <summary>Starts a pass over all records. Without data, it yields only their revisions and sizes.</summary>
    public RecordCursor Read(bool withData) =>
        new(new RunMerge([.. _parts.SelectMany(static part => part.Runs), .. _events.Runs], withData, _memory.MergeBytes), _events.ReadTombstones(), withData);

    public void Dispose()
    {
        _parts.ForEach(static part => part.Dispose());
        _events.Dispose();
    }

    /// <summary>
    /// Scans the events and the parts of the keyspace concurrently. No scan is still using the snapshot when this completes, even on failure.
    /// </summary>
    private async Task Scan(IStoreSnapshot snapshot, long compactedRevision, TemporarySpace space, CancellationToken cancellationToken)
    {
        using var failed = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<byte[]> starts = [[], .. KeyParts.Cut(snapshot, _memory.Parts)];
        var runBytes = _memory.RunBytes / (starts.Count + 1);
        List<Task> scans = [Start(() => _events.Run(snapshot, compactedRevision, runBytes, failed.Token))];
        for (var i = 0; i < starts.Count; i++)
        {
            var part = new LatestScan(space, _memory.SpoolBytes);
            var (start, end) = (starts[i], i + 1 < starts.Count ? starts[i + 1] : null);
            _parts.Add(part);
            scans.Add(Start(() => part.Run(snapshot, start, end, runBytes, failed.Token)));
        }

        try
        {
            // Report the first failure, which cancels the other scans.
            await foreach (var scan in Task.WhenEach(scans))
            {
                await scan;
            }
        }
        finally
        {
            await failed.CancelAsync();
            await Task.WhenAll(scans).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Task Start(Action scan) => ScanThreads.Bulk.Run(scan, failed.Token);
    }
}
