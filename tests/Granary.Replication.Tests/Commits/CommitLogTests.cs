using Google.Protobuf;
using Granary.Log;
using Granary.Log.Segments;
using Granary.Log.Tests.Embedded;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Tests.Commits;

/// <summary>The commit log's guarantees, with a healthy disk and a failing one.</summary>
public sealed class CommitLogTests : IDisposable
{
    private readonly LogDirectory _directory = new();
    private readonly FillingStore _store = new();
    private readonly Replica _replica;
    private volatile bool _failing;
    private volatile DiskCapacity _room = DiskCapacity.Writes;

    // From this revision on, there is disk space only for compactions.
    private long _fullFrom = long.MaxValue;

    public CommitLogTests() => _replica = new Replica(_store) { HasSpaceForHistory = () => Capacity != DiskCapacity.Compactions };

    public void Dispose()
    {
        _store.IsFull = false;
        _replica.Dispose();
        _directory.Dispose();
    }

    [Fact]
    public async Task An_acknowledged_batch_is_durable_visible_and_at_consecutive_revisions()
    {
        using (var log = Open(new FaultyFiles((_, _) => false)))
        {
            var batch = Puts(3);
            Assert.Equal(AppendOutcome.Committed, await log.Append(batch));
            Assert.Equal(2, batch.Evaluation.FirstRevision);
            Assert.Equal(4, _replica.State.Revision);
        }

        using var again = new Replica(new MemoryStore());
        using var records = SegmentLog.Open(
            Options, 0, (index, record) => again.Apply(index, LogRecord.Decode(record)), NullLogger.Instance);
        again.Publish();
        Assert.Equal(_replica.State with { Ranges = null }, again.State with { Ranges = null });
    }

    [Fact]
    public async Task A_record_is_rejected_until_the_cluster_version_allows_it()
    {
        var version = 0;
        using var log = CommitLog.Open(new MemoryRecordLog(), _replica, new CommitLogOptions { ClusterVersion = () => Volatile.Read(ref version) }, NullLogger.Instance);
        Assert.Equal(EtcdError.NotCapable, (await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1)))).Error);
        Assert.Equal(1, _replica.State.Revision);

        Volatile.Write(ref version, 1);
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1)));
        Assert.Equal(2, _replica.State.Revision);
    }

    [Fact]
    public async Task Range_changes_and_limits_need_cluster_version_2_and_move_the_store_to_format_6()
    {
        var version = 1;
        using var log = CommitLog.Open(new MemoryRecordLog(), _replica, new CommitLogOptions { ClusterVersion = () => Volatile.Read(ref version) }, NullLogger.Instance);
        LogRecord[] records =
        [
            new RangeChangeRecord(new RangeChange(ByteString.CopyFromUtf8("m"), IsSplit: true, IsAutomatic: true)),
            new LimitRecord(new Protos.Admin.Limit { Prefix = ByteString.Empty, MaxKeys = 1 }),
        ];
        await Assert.AllAsync(records, async record => Assert.Equal(EtcdError.NotCapable, (await Assert.ThrowsAsync<EtcdException>(() => log.Administer(record, Caller.Server))).Error));
        Assert.Equal(5, _replica.State.Format);

        Volatile.Write(ref version, 2);
        await Assert.AllAsync(records, record => log.Administer(record, Caller.Server));
        using var snapshot = _replica.Store.Snapshot();
        var stored = Storage.Copies.ReplicaCopy.StateOf(snapshot);
        Assert.Equal((6, true, 1), (stored.Format, stored.Ranges!.IsAutomaticAt(1), stored.Limits.Count));
    }

    // Otherwise a read here, which uses the locally visible state, could be older than one that has already completed on a follower.
    [Fact]
    public async Task A_durable_record_is_published_exactly_when_it_is_visible_locally()
    {
        var records = new PublishedRecords(_replica);
        using var log = CommitLog.Open(records, _replica, new CommitLogOptions { InitialRanges = RangeMap.SplitAt([]) }, NullLogger.Instance);
        Assert.Equal((1, 1), (records.Durable, records.PublishedIndex));
        await log.Append(Puts(1));
        Assert.Equal((2, 2), (records.Durable, records.PublishedIndex));
        _store.IsFull = true;
        var waiting = log.Append(Puts(1));
        Assert.True(SpinWait.SpinUntil(() => _store.Refusals > 0, Generous), "the store was not asked");
        Assert.Equal(3, records.Durable);
        Assert.Equal((2, 2), (_replica.State.AppliedIndex, records.PublishedIndex));
        _store.IsFull = false;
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
        using var view = _replica.View();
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
        Assert.Equal(2, _replica.State.Revision);
    }

    [Fact]
    public async Task A_batch_of_an_old_term_or_a_retired_range_is_not_written()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Administer(new RangeChangeRecord(new RangeChange(ByteString.CopyFromUtf8("m"), IsSplit: true, IsAutomatic: false)), Caller.Server);
        Assert.Equal(AppendOutcome.Conflict, await log.Append(Puts(1)));
        var fenced = await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1) with { Term = new TermNumber(log.Term - 1) }));
        Assert.Equal(EtcdError.LeaderChanged, fenced.Error);
        Assert.Equal(1, _replica.State.Revision);
    }

    [Fact]
    public async Task A_failed_flush_fails_every_waiting_write_atomically_and_reads_continue()
    {
        using var log = Open(new FaultyFiles((call, _) => _failing && call == FileCall.Flush));
        await log.Append(Puts(2));
        _failing = true;
        var errors = await Task.WhenAll(Enumerable.Range(0, 10).Select(i => Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1, prefix: $"{i}/")))));

        // The first group may have reached the disk, so its outcome is unknown; later batches were never written.
        Assert.Contains(errors, error => error.OutcomeUnknown && error.Error == EtcdError.Timeout);
        Assert.All(errors, error => Assert.True(error.OutcomeUnknown || error.Error == EtcdError.Stopped));
        Assert.Contains(FaultyFiles.Cause, log.Failure, StringComparison.Ordinal);
        Assert.True(log.Failed.IsCompletedSuccessfully);
        Assert.Equal(3, _replica.State.Revision);
        using var view = _replica.View();
        Assert.NotNull(view.Find(ByteString.CopyFromUtf8("k0"), view.Revision));

        _failing = false;
        var later = await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1)));
        Assert.Equal(EtcdError.Stopped, later.Error);
    }

    [Fact]
    public async Task A_full_disk_rejects_writes_before_the_log_and_they_resume_automatically()
    {
        using var log = Open(new FaultyFiles((call, _) => _failing && call == FileCall.Create));
        _failing = true;
        EtcdException? refused = null;
        for (var i = 0; i < 100 && refused is null; i++)
        {
            refused = await Record.ExceptionAsync(() => log.Append(Puts(1, valueBytes: 2000))) as EtcdException;
        }

        Assert.Equal(EtcdError.NoSpace, refused?.Error);
        Assert.Contains(FaultyFiles.Cause, log.NoSpaceReason, StringComparison.Ordinal);
        Assert.Null(log.Failure);
        var revision = _replica.State.Revision;
        using (var view = _replica.View())
        {
            Assert.Equal(revision, view.Revision);
            Assert.NotNull(view.Find(ByteString.CopyFromUtf8("k0"), view.Revision));
        }

        _failing = false;
        Assert.True(SpinWait.SpinUntil(() => log.NoSpaceReason is null, Generous), "room was not noticed");
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1, valueBytes: 2000)));
        Assert.Equal(revision + 1, _replica.State.Revision);
    }

    [Fact]
    public async Task A_full_store_delays_durable_writes_and_rejects_new_ones()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(1));
        _store.IsFull = true;
        var durable = log.Append(Puts(1, prefix: "durable"));
        Assert.True(SpinWait.SpinUntil(() => _store.Refusals > 0, Generous), "the store was not asked");
        var late = await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1, prefix: "late")));
        Assert.Equal((EtcdError.NoSpace, false), (late.Error, late.OutcomeUnknown));
        Assert.NotNull(log.NoSpaceReason);
        Assert.False(durable.IsCompleted);

        _store.IsFull = false;
        Assert.Equal(AppendOutcome.Committed, await durable);
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1, prefix: "later")));
        Assert.Null(log.NoSpaceReason);
        Assert.Null(log.Failure);
        Assert.Equal(4, _replica.State.Revision);
    }

    [Fact]
    public async Task Closing_with_a_full_store_reports_an_unknown_outcome_and_keeps_the_record()
    {
        var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(1));
        _store.IsFull = true;
        var durable = log.Append(Puts(1, prefix: "durable"));
        Assert.True(SpinWait.SpinUntil(() => _store.Refusals > 0, Generous), "the store was not asked");
        log.Dispose();
        Assert.True((await Assert.ThrowsAsync<EtcdException>(() => durable)).OutcomeUnknown);

        using var again = new Replica(new MemoryStore());
        using var records = SegmentLog.Open(Options, 0, (index, record) => again.Apply(index, LogRecord.Decode(record)), NullLogger.Instance);
        again.Publish();
        Assert.Equal(3, again.State.Revision);
    }

    [Fact]
    public async Task A_full_disk_accepts_only_compactions()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(3));
        _room = DiskCapacity.Compactions;
        Assert.Equal(EtcdError.NoSpace, (await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1)))).Error);
        await log.Compact(3, Caller.Server);
        Assert.Equal(3, _replica.State.CompactedRevision);

        // The commit log does not check a deletion's size: puts are rejected before they get this far.
        _room = DiskCapacity.Deletions;
        Assert.NotNull(log.NoSpaceReason);
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1)));
        _room = DiskCapacity.Writes;
        Assert.Null(log.NoSpaceReason);
    }

    // Moving deleted key-values to the history takes disk space, which becomes available only once they are removed.
    [Fact]
    public async Task On_a_full_disk_a_large_deletion_completes_once_it_is_compacted()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(3));
        _fullFrom = 5;
        await log.Append(DeletionOfAll());
        Assert.Equal(EtcdError.NoSpace, (await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1)))).Error);
        Assert.True(_replica.HasBulkDeletions);
        await log.Compact(5, Caller.Server);
        await Eventually.Holds(
            "all have left the store",
            () => Task.FromResult(!_replica.HasBulkDeletions),
            TimeSpan.FromSeconds(60),
            TestContext.Current.CancellationToken);
    }

    [Fact]
    public async Task The_sequencer_validates_a_compaction()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(3));
        await log.Compact(3, Caller.Server);
        Assert.Equal(3, _replica.State.CompactedRevision);
        Assert.Equal(EtcdError.Compacted, (await Assert.ThrowsAsync<EtcdException>(() => log.Compact(3, Caller.Server))).Error);
        Assert.Equal(EtcdError.FutureRevision, (await Assert.ThrowsAsync<EtcdException>(() => log.Compact(5, Caller.Server))).Error);
        await log.Compact(4, Caller.Server);
    }

    [Fact]
    public async Task No_request_is_rejected_because_of_a_record_that_is_not_durable()
    {
        using var isFlushing = new ManualResetEventSlim();
        using var mayFlush = new ManualResetEventSlim(true);
        var fails = false;
        using var log = Open(new FaultyFiles((call, path) =>
        {
            // Spare segments can be flushed at any time.
            if (call != FileCall.Flush || !path.EndsWith(SegmentFile.Extension, StringComparison.Ordinal) || !_failing)
            {
                return false;
            }

            // The first flush succeeds, but slowly.
            isFlushing.Set();
            mayFlush.Wait(TestContext.Current.CancellationToken);
            return Interlocked.Exchange(ref fails, true);
        }));
        await log.Append(Puts(3));

        // Both compactions are in one group, because they arrive while another group is being flushed.
        mayFlush.Reset();
        _failing = true;
        var put = log.Append(Puts(1));
        isFlushing.Wait(TestContext.Current.CancellationToken);
        var compactions = Enumerable.Range(0, 2).Select(_ => log.Compact(3, Caller.Server)).ToArray();
        mayFlush.Set();
        await put;
        foreach (var compaction in compactions)
        {
            Assert.Equal(EtcdError.Timeout, (await Assert.ThrowsAsync<EtcdException>(() => compaction)).Error);
        }

        _failing = false;
    }

    [Fact]
    public void A_store_that_is_full_at_the_start_of_a_term_ends_the_term()
    {
        _store.IsFull = true;
        Assert.Throws<StoreFullException>(() => Open(new FaultyFiles((_, _) => false)));
    }

    [Fact]
    public async Task A_batch_that_was_evaluated_before_a_permission_change_conflicts()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(1));
        var before = Puts(1, prefix: "before");
        await log.ChangeAuth(auth => AuthRules.Evaluate(auth, Caller.Anonymous, new AuthRoleAddRequest { Name = "r" }, ByteString.Empty));
        Assert.Equal(AppendOutcome.Conflict, await log.Append(before));
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1, prefix: "before")));
    }

    [Fact]
    public async Task Permission_changes_are_evaluated_in_order_and_survive_a_restart()
    {
        var log = Open(new FaultyFiles((_, _) => false));
        var changes = Enumerable.Range(0, 50).Select(i => log.ChangeAuth(
            auth => AuthRules.Evaluate(auth, Caller.Anonymous, new AuthUserAddRequest { Name = $"u{i % 40}" }, ByteString.CopyFromUtf8("hash")))).ToList();
        foreach (var (change, i) in changes.Select((change, i) => (change, i)))
        {
            var error = (await Record.ExceptionAsync(() => change) as EtcdException)?.Error;
            Assert.Equal(i < 40 ? null : EtcdError.UserExists, error);
        }

        await log.ChangeAuth(auth => AuthRules.Evaluate(auth, Caller.Anonymous, new AuthUserDeleteRequest { Name = "u7" }, ByteString.Empty));
        await log.ChangeAuth(auth => AuthRules.Evaluate(auth, Caller.Anonymous, new AuthDisableRequest(), ByteString.Empty));
        Assert.Equal((42UL, 39), (_replica.State.Auth.Revision, _replica.State.Auth.Users.Count));
        log.Dispose();

        using var again = new Replica(_store);
        Assert.Equal(_replica.State.Auth.Revision, again.State.Auth.Revision);
        Assert.Equal(_replica.State.Auth.Users.OrderBy(user => user.Key, StringComparer.Ordinal), again.State.Auth.Users.OrderBy(user => user.Key, StringComparer.Ordinal));
        using var replayed = new Replica(new MemoryStore());
        using var records = SegmentLog.Open(
            Options, 0, (index, record) => replayed.Apply(index, LogRecord.Decode(record)), NullLogger.Instance);
        replayed.Publish();
        Assert.Equal(_replica.State.Auth.Users.OrderBy(user => user.Key, StringComparer.Ordinal), replayed.State.Auth.Users.OrderBy(user => user.Key, StringComparer.Ordinal));
    }

    [Fact]
    public async Task The_sequencer_denies_root_operations_to_other_users()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(3));
        foreach (var request in (IMessage[])
            [
                new AuthUserAddRequest { Name = "root" }, new AuthUserAddRequest { Name = "ann" },
                new AuthUserGrantRoleRequest { User = "root", Role = "root" }, new AuthEnableRequest(),
            ])
        {
            await log.ChangeAuth(auth => AuthRules.Evaluate(auth, Caller.Anonymous, request, ByteString.Empty));
        }

        Assert.Equal(EtcdError.UserEmpty, (await Assert.ThrowsAsync<EtcdException>(() => log.Compact(2, Caller.Anonymous))).Error);
        Assert.Equal(EtcdError.PermissionDenied, (await Assert.ThrowsAsync<EtcdException>(() => log.Compact(2, Caller.Of("ann")))).Error);
        Assert.Equal(EtcdError.PermissionDenied, (await Assert.ThrowsAsync<EtcdException>(() => log.Administer(new PeerUrlsRecord([]), Caller.Of("ann")))).Error);
        Assert.Equal(-1, _replica.State.CompactedRevision);
        await log.Compact(2, Caller.Of("root"));
        Assert.Equal(2, _replica.State.CompactedRevision);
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
    public async Task Old_fences_are_merged_into_a_watermark_of_their_process()
    {
        using var log = CommitLog.Open(new MemoryRecordLog(), _replica, new CommitLogOptions(), NullLogger.Instance);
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
        using var log = CommitLog.Open(records, _replica, new CommitLogOptions(), NullLogger.Instance);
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

        Assert.Equal(2, _replica.State.Revision);
    }

    [Fact]
    public async Task A_quota_counts_each_group_in_flight_once()
    {
        var records = new DistantRecords();
        using var log = CommitLog.Open(records, _replica, new CommitLogOptions(), NullLogger.Instance);
        var quota = new Protos.Admin.Limit { Prefix = ByteString.CopyFromUtf8("k"), MaxKeys = 3 };
        await Flushed(log.Administer(new LimitRecord(quota), Caller.Server));
        _replica.Quotas.Count(TestContext.Current.CancellationToken);

        var (fitting, flush) = (log.Append(Puts(2, "ka")), await records.NextFlush());
        var exceeding = log.Append(Puts(2, "kb"));
        var (other, otherFlush) = (log.Append(Puts(1, "other")), await records.NextFlush());
        flush.SetResult();
        otherFlush.SetResult();

        Assert.Equal([AppendOutcome.Committed, AppendOutcome.Conflict], await Task.WhenAll(fitting, exceeding));
        await other;
        await Flushed(log.Append(Puts(1, "kc")));
        Assert.Equal(5, _replica.State.Revision);

        async Task Flushed(Task append)
        {
            (await records.NextFlush()).SetResult();
            await append;
        }
    }

    private DiskCapacity Capacity => _replica.State.Revision >= _fullFrom ? DiskCapacity.Compactions : _room;

    private SegmentLogOptions Options => new() { Directory = _directory.Path, SegmentBytes = 16 << 10, MaxRecordBytes = 8 << 10 };

    private CommitLog Open(FaultyFiles files)
    {
        var records = SegmentLog.Open(Options, _replica.State.AppliedIndex, (_, _) => { }, NullLogger.Instance, files);
        try
        {
            return CommitLog.Open(records, _replica, new CommitLogOptions { InitialRanges = RangeMap.SplitAt([]), Capacity = () => Capacity }, NullLogger.Instance);
        }
        catch
        {
            // Otherwise it keeps preparing a segment while the directory is deleted.
            records.Dispose();
            throw;
        }
    }

    private CommitBatch Puts(int count, string prefix = "k", int valueBytes = 10)
    {
        using var view = _replica.View();
        var evaluation = new BatchEvaluation(view);
        for (var i = 0; i < count; i++)
        {
            evaluation.Put(new PutRequest { Key = ByteString.CopyFromUtf8($"{prefix}{i}"), Value = ByteString.CopyFrom(new byte[valueBytes]) });
        }

        return new CommitBatch(
            evaluation, new RecordIndex(view.State.AppliedIndex), new TermNumber(_replica.State.Term), [new RangeId(1)], []);
    }

    /// <summary>Deletes all keys, as a large deletion.</summary>
    private CommitBatch DeletionOfAll()
    {
        using var view = _replica.View();
        var evaluation = new BatchEvaluation(view, listedDeletions: 0);
        evaluation.DeleteRange(new DeleteRangeRequest { Key = KeyRange.All.Start, RangeEnd = KeyRange.All.End }, TestContext.Current.CancellationToken);
        return new CommitBatch(
            evaluation, new RecordIndex(view.State.AppliedIndex), new TermNumber(_replica.State.Term), [new RangeId(1)], []);
    }
}
