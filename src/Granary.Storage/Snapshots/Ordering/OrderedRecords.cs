using Granary.Storage.Stores;

namespace Granary.Storage.Snapshots.Ordering;

/// <summary>
/// All records of one state, sorted by revision and sub-revision, in bounded memory: pairs are sorted in runs while the store is read, the newest in key order,
/// then the runs are merged.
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
    /// <param name="compactedRevision">What cannot be read there or later is left out.</param>
    /// <param name="space">Where temporary files may be.</param>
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

    /// <summary>A pass over all records; without data only their places and sizes.</summary>
    public RecordCursor Read(bool withData) =>
        new(new RunMerge([.. _parts.SelectMany(static part => part.Runs), .. _events.Runs], withData, _memory.MergeBytes), _events.ReadTombstones(), withData);

    public void Dispose()
    {
        _parts.ForEach(static part => part.Dispose());
        _events.Dispose();
    }

    /// <summary>Reads events and the parts of the keys, all at once. Nobody reads the snapshot any more when this ends, however it does.</summary>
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
            // The first to fail is the one to tell of; the others are canceled by it.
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

        // Not canceled before it has begun: each is waited for.
        static Task Start(Action scan) => Task.Run(scan, CancellationToken.None);
    }
}
