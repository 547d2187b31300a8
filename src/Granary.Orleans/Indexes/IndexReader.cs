using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Clustering;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Reads entries, but only from an index that is complete at the revision of the read.</summary>
internal sealed class IndexReader(
    IGranaryClient client, IndexKeys keys, DeclaringSilos silos, IndexMaintenance maintenance, IMembershipTable table,
    IClusterMembershipService membership, IOptions<ClusterOptions> cluster)
{
    // It covers the check after a start, and the build of a small index.
    private static readonly TimeSpan WaitTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly RangeOptions KeysOnly = new() { KeysOnly = true };

    // Concurrent queries share a txn, and so the reads that show whether the index is complete.
    private readonly ConcurrentDictionary<StateIndex, BatchQueue<Operation, Listing>> _queues = new();
    private readonly string _membershipVersion = new MembershipKeys(cluster.Value.ClusterId).Version;

    /// <summary>Reads the first entries of a range, for a query whose values are of a <paramref name="kind"/>.</summary>
    /// <exception cref="IndexNotReadyException">The index may be incomplete.</exception>
    public async Task<RangeResult> Read(StateIndex index, KeyRange range, char? kind, int limit, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        var listing = Op.Range(range, new RangeOptions { Limit = limit, KeysOnly = true });
        var bytes = range.Key.Length + range.End.Length;
        while (true)
        {
            var (status, record, read) = await _queues.GetOrAdd(index, NewQueue).Run(listing, range.Key, bytes, cancellationToken);
            if (status.IsComplete)
            {
                return kind is { } asked && (record.Kind ?? index.Kind) is { } held && held != asked
                    ? throw new ArgumentException(
                        $"The {index} has {IndexValues.DescribeKind(held)}, but the query has {IndexValues.DescribeKind(asked)}.")
                    : read;
            }

            var isBlocked = record.Error is not null || silos.Latest?.Coverage[index].SiloWithout is not null;
            if (isBlocked || Stopwatch.GetElapsedTime(start) > WaitTime)
            {
                throw new IndexNotReadyException(status.Description);
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    public async Task<IndexStatus> StatusOf(StateIndex index, CancellationToken cancellationToken) =>
        (await ReadWithStatus(index, [], cancellationToken)).Status;

    private static IndexStatus Describe(StateIndex index, IndexRecord record, Coverage? coverage, long recovered)
    {
        var isComplete = record.Revision >= coverage?.Since && record.Revision >= recovered;
        var description = coverage switch
        {
            _ when isComplete => "is complete.",
            null => "is not ready, because this silo has not started.",
            { SiloWithout: { } silo } => $"is not ready while the silo {silo} runs, which does not have the same declaration.",
            _ when coverage == Coverage.DuringMove => $"is not ready, because {IMoveStatus.Reason}",
            _ when record.Error is not null => $"cannot be built. {record.Error}",
            _ => $"is being built: {record.IndexedStates} states so far.",
        };
        return new IndexStatus(isComplete, $"The {index} {description}", record.Duplicates);
    }

    private BatchQueue<Operation, Listing> NewQueue(StateIndex index)
    {
        return new(ReadOne, ReadAll, () => client.Txn().Calls.CallTimeout, TimeProvider.System);

        async Task<Listing> ReadOne(Operation listing, CancellationToken token) => (await ReadAll([listing], token)).Single();

        async Task<IEnumerable<Listing>> ReadAll(IEnumerable<Operation> listings, CancellationToken token)
        {
            Operation[] all = [.. listings];
            var (status, record, read) = await ReadWithStatus(index, all, token);
            return read.Results.Take(all.Length).Select(result => new Listing(status, record, result.Range!));
        }
    }

    // A silo without the index may have joined, and written, before this one is notified. Granary's own table shows that in the same txn.
    private async Task<(IndexStatus Status, IndexRecord Record, TxnResult Read)> ReadWithStatus(
        StateIndex index, Operation[] operations, CancellationToken cancellationToken)
    {
        while (true)
        {
            var review = silos.Latest;
            var txn = client.Txn().Then(operations).Then(Op.Range(keys.Record(index)), Op.Range(keys.Recoveries, KeysOnly));
            var hasOwnTable = table is GranaryMembershipTable;
            var read = await (hasOwnTable ? txn.Then(Op.Range(_membershipVersion)) : txn).CommitAsync(cancellationToken);
            var version = hasOwnTable && read.Results[^1].Range!.KeyValues is [var stored]
                ? long.Parse(stored.Value.Span, CultureInfo.InvariantCulture)
                : membership.CurrentSnapshot.Version.Value;
            if (version > review?.Version && (await silos.Review(cancellationToken)).Version > review.Version)
            {
                continue;
            }

            var record = IndexRecord.Of(read.Results[operations.Length].Range!.KeyValues.SingleOrDefault());
            var recovered = read.Results[operations.Length + 1].Range!.KeyValues.SingleOrDefault()?.ModRevision ?? 0;
            var status = Describe(index, record, review?.Coverage[index], recovered);
            if (!status.IsComplete && review?.Coverage[index].SiloWithout is null)
            {
                maintenance.RequestCheck();
            }

            return (status, record, read);
        }
    }

    private sealed record Listing(IndexStatus Status, IndexRecord Record, RangeResult Entries);
}
