using System.Runtime.CompilerServices;
using Granary.Mvcc.Keys;
using Granary.Server.Commands;

namespace Granary.Server.Import;

/// <summary>Compares the target with the source at one revision, and writes the key-values that differ.</summary>
/// <param name="source">The server that is read.</param>
/// <param name="target">The server that is written.</param>
/// <param name="writer">Writes to the target.</param>
/// <param name="leases">The target's leases.</param>
/// <param name="options">The keys, and whether to delete some.</param>
internal sealed class DifferenceCopy(
    RemoteServer source, RemoteServer target, TargetWriter writer, TargetLeases leases, LiveImportOptions options)
{
    /// <summary>A key that the target has with a revision up to this one is written again, even if it is equal.</summary>
    public long RewritesThrough { get; set; }

    /// <summary>Returns the revision of the source that was copied.</summary>
    /// <exception cref="Client.CompactedException">The source has compacted that revision during the copy.</exception>
    /// <exception cref="LeaseExpiredException">A lease has expired in the target during the copy.</exception>
    public async Task<long> Run(CancellationToken cancellationToken)
    {
        var (revision, count) = await KeyPages.Count(source, options.Keys, cancellationToken);
        if (count == 0 && options.Keys != KeyRange.All)
        {
            Reports.Warn([$"the source has no key that starts with {KeyText.Quoted(options.Keys.Start)}: check --prefix"]);
        }

        var (written, extra) = await ConsoleProgress.Run(progress => Write(
            Differences(revision, progress.Begin($"copying {source.Address} to {target.Address}", count), cancellationToken),
            cancellationToken));
        Console.Error.WriteLine(
            $"granary: the target has all {count} keys of revision {revision}; {written} were written"
            + (extra > 0 ? $"; {extra} that only the target has were left alone, --delete removes them" : ""));
        return revision;
    }

    private async Task<(long Written, long Extra)> Write(IAsyncEnumerable<KeyValueDifference> differences, CancellationToken cancellationToken)
    {
        long written = 0;
        long extra = 0;
        await foreach (var difference in differences)
        {
            if (difference.Source is { } keyValue)
            {
                await writer.Put(keyValue, cancellationToken);
                written++;
            }
            else if (options.Deletes)
            {
                await writer.Delete(difference.Key, cancellationToken);
                written++;
            }
            else
            {
                extra++;
            }
        }

        await writer.Flush(cancellationToken);
        return (written, extra);
    }

    private async IAsyncEnumerable<KeyValueDifference> Differences(
        long sourceRevision, Action<long> compared, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await using var inSource = new KeyPages(source, options.Keys).Read(sourceRevision, cancellationToken)
            .GetAsyncEnumerator(cancellationToken);

        // Read the target's latest revision: no other client writes these keys, and a fixed revision could be compacted meanwhile.
        await using var inTarget = new KeyPages(target, options.Keys).Read(revision: 0, cancellationToken)
            .GetAsyncEnumerator(cancellationToken);
        var sourceHasMore = await inSource.MoveNextAsync();
        var targetHasMore = await inTarget.MoveNextAsync();
        while (sourceHasMore || targetHasMore)
        {
            var order = !sourceHasMore ? 1 : !targetHasMore ? -1 : KeyRange.Compare(inSource.Current.Key, inTarget.Current.Key);
            if (order <= 0)
            {
                // The lease of an unchanged key must be kept alive too.
                await leases.Ensure(inSource.Current.Lease, cancellationToken);
            }

            if (order > 0)
            {
                yield return new KeyValueDifference(inTarget.Current.Key, null);
            }
            else if (
                order < 0
                || !inSource.Current.Value.Equals(inTarget.Current.Value)
                || inSource.Current.Lease != inTarget.Current.Lease
                || inTarget.Current.ModRevision <= RewritesThrough
                || leases.HasGranted(inSource.Current.Lease))
            {
                yield return new KeyValueDifference(inSource.Current.Key, inSource.Current);
            }

            if (order <= 0)
            {
                compared(1);
                sourceHasMore = await inSource.MoveNextAsync();
            }

            if (order >= 0)
            {
                targetHasMore = await inTarget.MoveNextAsync();
            }
        }
    }
}
