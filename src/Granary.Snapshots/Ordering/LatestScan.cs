using System.Runtime.CompilerServices;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Snapshots.Ordering;

/// <summary>Collects the current versions of one part of the keyspace.</summary>
internal sealed class LatestScan(TemporarySpace space, int spoolBytes) : IDisposable
{
    private readonly KeyValueSorter _keyValues = new(space, spoolBytes);

    public IReadOnlyList<SortedRun> Runs => _keyValues.Runs;

    // A long loop in a method that is rarely called: optimize it immediately, without tiered compilation.
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public void Run(IStoreSnapshot snapshot, byte[] start, byte[]? end, int runBytes, CancellationToken cancellationToken)
    {
        _keyValues.Begin(runBytes);
        using var cursor = snapshot.ScanOnce(Family.Latest, start, end);
        for (var count = 1; cursor.MoveOn(cancellationToken); count++)
        {
            if ((count & 0xfff) == 0)
            {
                cancellationToken.ThrowIfCancellationRequested();
            }

            _keyValues.Add(cursor.Key, LatestEntry.KeyValueOf(cursor.Value));
        }

        _keyValues.Complete();
    }

    public void Dispose() => _keyValues.Dispose();
}
