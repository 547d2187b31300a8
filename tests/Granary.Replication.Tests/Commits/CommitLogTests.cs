using Google.Protobuf;
using Granary.Log;
using Granary.Log.Segments;
using Granary.Log.Tests.Embedded;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores.Memory;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Tests.Commits;

/// <summary>The commit log's ordering, conflicts and visibility.</summary>
public sealed class CommitLogTests : CommitLogTest
{
    [Fact]
    public async Task An_acknowledged_batch_is_durable_visible_and_at_consecutive_revisions()
    {
        using (var log = Open(new FaultyFiles((_, _) => false)))
        {
            var batch = Puts(3);
            Assert.Equal(AppendOutcome.Committed, await log.Append(batch));
            Assert.Equal(2, batch.Evaluation.FirstRevision);
            Assert.Equal(4, Replica.State.Revision);
        }

        using var again = new Replica(new MemoryStore());
        using var records = SegmentLog.Open(
            Options, 0, (index, record) => again.Apply(index, LogRecord.Decode(record)), NullLogger.Instance);
        again.Publish();
        Assert.Equal(Replica.State with { Ranges = null }, again.State with { Ranges = null });
    }

    [Fact]
    public async Task A_record_is_rejected_until_the_cluster_version_allows_it()
    {
        var version = 0;
        using var log = CommitLog.Open(
            new MemoryRecordLog(),
            Replica,
            new CommitLogOptions { ClusterVersion = () => Volatile.Read(ref version) },
            NullLogger.Instance);
        Assert.Equal(EtcdError.NotCapable, (await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1)))).Error);
        Assert.Equal(1, Replica.State.Revision);

        Volatile.Write(ref version, 1);
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1)));
        Assert.Equal(2, Replica.State.Revision);
    }

    [Fact]
    public async Task Range_changes_and_limits_need_cluster_version_2_and_move_the_store_to_format_6()
    {
        var version = 1;
        using var log = CommitLog.Open(
            new MemoryRecordLog(),
            Replica,
            new CommitLogOptions { ClusterVersion = () => Volatile.Read(ref version) },
            NullLogger.Instance);
        LogRecord[] records =
        [
            new RangeChangeRecord(new RangeChange(ByteString.CopyFromUtf8("m"), IsSplit: true, IsAutomatic: true)),
            new LimitRecord(new Protos.Admin.Limit { Prefix = ByteString.Empty, MaxKeys = 1 }),
        ];
        await Assert.AllAsync(records, async record => Assert.Equal(EtcdError.NotCapable, (await Assert.ThrowsAsync<EtcdException>(() => log.Administer(record, Caller.Server))).Error));
        Assert.Equal(5, Replica.State.Format);

        Volatile.Write(ref version, 2);
        await Assert.AllAsync(records, record => log.Administer(record, Caller.Server));
        using var snapshot = Replica.Store.Snapshot();
        var stored = Storage.Copies.ReplicaCopy.StateOf(snapshot);
        Assert.Equal((6, true, 1), (stored.Format, stored.Ranges!.IsAutomaticAt(1), stored.Limits.Count));
    }

    // Otherwise a read here, which uses the locally visible state, could be older than one that has already completed on a follower.
    [Fact]
    public async Task A_durable_record_is_published_exactly_when_it_is_visible_locally()
    {
        var records = new PublishedRecords(Replica);
        using var log = CommitLog.Open(
            records, Replica, new CommitLogOptions { InitialRanges = RangeMap.SplitAt([]) }, NullLogger.Instance);
        Assert.Equal((1, 1), (records.Durable, records.PublishedIndex));
        await log.Append(Puts(1));
        Assert.Equal((2, 2), (records.Durable, records.PublishedIndex));
        Store.IsFull = true;
        var waiting = log.Append(Puts(1));
        Assert.True(SpinWait.SpinUntil(() => Store.Refusals > 0, Generous), "the store was not asked");
        Assert.Equal(3, records.Durable);
        Assert.Equal((2, 2), (Replica.State.AppliedIndex, records.PublishedIndex));
        Store.IsFull = false;
        await waiting;
        Assert.Equal(3, records.PublishedIndex);
        Assert.False(records.WasAhead);
    }

    [Fact]
    public async Task Concurrently_evaluated_batches_get_distinct_revisions()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        var batches = Enumerable.Range(0, 20).Select(i => Puts(3, prefix: $"{i}/")).ToList();
        Assert.All(await Task.WhenAll(batches.Select(log.Append)), outcome => Assert.Equal(AppendOutcome.Committed, outcome));

        var revisions = batches.SelectMany(batch => batch.Evaluation.Commits).Select(commit => commit[0].KeyValue.ModRevision);
        Assert.Equal(Enumerable.Range(2, 60).Select(i => (long)i), revisions.Order());
        using var view = Replica.View();
        Assert.All(batches.SelectMany(batch => batch.Evaluation.Commits), commit =>
            Assert.Equal(commit[0].KeyValue, view.Find(commit[0].KeyValue.Key, view.Revision)));
    }

    [Fact]
    public async Task A_batch_that_depends_on_its_revision_conflicts_with_an_earlier_one()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        var relying = Puts(1);
        relying.Evaluation.Txn(
            new TxnRequest { Compare = { new Compare { Key = ByteString.CopyFromUtf8("k0"), Target = Compare.Types.CompareTarget.Mod, ModRevision = 2 } } },
            TestContext.Current.CancellationToken);
        Assert.True(relying.Evaluation.ReliesOnFirstRevision);
        await log.Append(Puts(1, prefix: "other"));

        Assert.Equal(AppendOutcome.Conflict, await log.Append(relying));
        Assert.Equal(2, Replica.State.Revision);
    }

    [Fact]
    public async Task A_batch_of_an_old_term_or_a_retired_range_is_not_written()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Administer(new RangeChangeRecord(new RangeChange(ByteString.CopyFromUtf8("m"), IsSplit: true, IsAutomatic: false)), Caller.Server);
        Assert.Equal(AppendOutcome.Conflict, await log.Append(Puts(1)));
        var fenced = await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1) with { Term = new TermNumber(log.Term - 1) }));
        Assert.Equal(EtcdError.LeaderChanged, fenced.Error);
        Assert.Equal(1, Replica.State.Revision);
    }

    [Fact]
    public async Task The_sequencer_validates_a_compaction()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(3));
        await log.Compact(3, Caller.Server);
        Assert.Equal(3, Replica.State.CompactedRevision);
        Assert.Equal(EtcdError.Compacted, (await Assert.ThrowsAsync<EtcdException>(() => log.Compact(3, Caller.Server))).Error);
        Assert.Equal(EtcdError.FutureRevision, (await Assert.ThrowsAsync<EtcdException>(() => log.Compact(5, Caller.Server))).Error);
        await log.Compact(4, Caller.Server);
    }

    [Fact]
    public async Task A_closed_log_takes_nothing_and_each_start_is_a_term()
    {
        var log = Open(new FaultyFiles((_, _) => false));
        var first = log.Term;
        log.Dispose();
        Assert.Equal(EtcdError.Stopped, (await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1)))).Error);
        using var again = Open(new FaultyFiles((_, _) => false));
        Assert.Equal(first + 1, again.Term);
    }

    [Fact]
    public async Task An_idle_log_does_not_warn_when_its_term_ends()
    {
        using var term = new CancellationTokenSource();
        using var logger = new RecordedLog();
        using (var log = CommitLog.Open(new DistantRecords { TermEnded = term.Token }, Replica, new CommitLogOptions(), logger))
        {
            await term.CancelAsync();
            await Eventually.Holds(
                "the log has noticed", () => Task.FromResult(log.Failure is not null), Generous, TestContext.Current.CancellationToken);
        }

        Assert.Empty(logger.Messages);
    }

    [Fact]
    public async Task Old_fences_are_merged_into_a_watermark_of_their_process()
    {
        using var log = CommitLog.Open(new MemoryRecordLog(), Replica, new CommitLogOptions(), NullLogger.Instance);
        var fenced = Enumerable.Range(1, FencedWrites.Capacity + 100).Select(i => new WriteOrigin(Process: 1, 2 * i, log.Term)).ToList();
        foreach (var origins in fenced.Chunk(100))
        {
            await Task.WhenAll(origins.Select(log.Fence));
        }

        Assert.All(fenced, origin => Assert.True(log.IsFenced(origin)));
        Assert.True(log.IsFenced(new WriteOrigin(Process: 1, Sequence: 199, log.Term)));
        Assert.False(log.IsFenced(new WriteOrigin(Process: 1, Sequence: 201, log.Term)));
        Assert.False(log.IsFenced(new WriteOrigin(Process: 2, Sequence: 2, log.Term)));
    }

    [Fact]
    public async Task Overlapping_groups_become_visible_in_order_and_a_failure_fails_all_later_ones()
    {
        var records = new DistantRecords();
        using var log = CommitLog.Open(records, Replica, new CommitLogOptions(), NullLogger.Instance);
        var (first, firstFlush) = (log.Append(Puts(1, "a")), await records.NextFlush());
        var (second, secondFlush) = (log.Append(Puts(1, "b")), await records.NextFlush());
        var fence = log.Fence(new WriteOrigin(1, 1, log.Term));
        var (third, thirdFlush) = (log.Append(Puts(1, "c")), await records.NextFlush());

        thirdFlush.SetResult();
        firstFlush.SetResult();
        Assert.Equal(AppendOutcome.Committed, await first);
        secondFlush.SetException(new LogFailedException("the test", new IOException()));

        foreach (var later in (Task[])[second, fence, third])
        {
            Assert.Equal(EtcdError.Timeout, (await Assert.ThrowsAsync<EtcdException>(() => later)).Error);
        }

        Assert.Equal(2, Replica.State.Revision);
    }

    [Fact]
    public async Task A_quota_counts_each_group_in_flight_once()
    {
        var records = new DistantRecords();
        using var log = CommitLog.Open(records, Replica, new CommitLogOptions(), NullLogger.Instance);
        var quota = new Protos.Admin.Limit { Prefix = ByteString.CopyFromUtf8("k"), MaxKeys = 3 };
        await Flushed(log.Administer(new LimitRecord(quota), Caller.Server));
        Replica.Quotas.Count(TestContext.Current.CancellationToken);

        var (fitting, flush) = (log.Append(Puts(2, "ka")), await records.NextFlush());
        var exceeding = log.Append(Puts(2, "kb"));
        var (other, otherFlush) = (log.Append(Puts(1, "other")), await records.NextFlush());
        flush.SetResult();
        otherFlush.SetResult();

        Assert.Equal([AppendOutcome.Committed, AppendOutcome.Conflict], await Task.WhenAll(fitting, exceeding));
        await other;
        await Flushed(log.Append(Puts(1, "kc")));
        Assert.Equal(5, Replica.State.Revision);

        async Task Flushed(Task append)
        {
            (await records.NextFlush()).SetResult();
            await append;
        }
    }
}
