using Google.Protobuf;
using Granary.Log.Segments;
using Granary.Log.Tests.Embedded;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Memory;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Tests.Commits;

/// <summary>The commit log with a full or failing disk.</summary>
public sealed class CommitLogDiskTests : CommitLogTest
{
    private volatile bool _failing;

    [Fact]
    public async Task A_failed_flush_fails_every_waiting_write_atomically_and_reads_continue()
    {
        using var log = Open(new FaultyFiles((call, _) => _failing && call == FileCall.Flush));
        await log.Append(Puts(2));
        _failing = true;
        var errors = await Task.WhenAll(
            Enumerable.Range(0, 10).Select(i => Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1, prefix: $"{i}/")))));

        // The first group may have reached the disk, so its outcome is unknown; later batches were never written.
        Assert.Contains(errors, error => error.OutcomeUnknown && error.Error == EtcdError.Timeout);
        Assert.All(errors, error => Assert.True(error.OutcomeUnknown || error.Error == EtcdError.Stopped));
        Assert.Contains(FaultyFiles.Cause, log.Failure, StringComparison.Ordinal);

        // The log fails its writes first.
        await log.Failed.WaitAsync(Generous, TestContext.Current.CancellationToken);
        Assert.Equal(3, Replica.State.Revision);
        using var view = Replica.View();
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
        var revision = Replica.State.Revision;
        using (var view = Replica.View())
        {
            Assert.Equal(revision, view.Revision);
            Assert.NotNull(view.Find(ByteString.CopyFromUtf8("k0"), view.Revision));
        }

        _failing = false;
        Assert.True(SpinWait.SpinUntil(() => log.NoSpaceReason is null, Generous), "room was not noticed");
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1, valueBytes: 2000)));
        Assert.Equal(revision + 1, Replica.State.Revision);
    }

    [Fact]
    public async Task A_full_store_delays_durable_writes_and_rejects_new_ones()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(1));
        Store.IsFull = true;
        var durable = log.Append(Puts(1, prefix: "durable"));
        Assert.True(SpinWait.SpinUntil(() => Store.Refusals > 0, Generous), "the store was not asked");
        var late = await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1, prefix: "late")));
        Assert.Equal((EtcdError.NoSpace, false), (late.Error, late.OutcomeUnknown));
        Assert.NotNull(log.NoSpaceReason);
        Assert.False(durable.IsCompleted);

        Store.IsFull = false;
        Assert.Equal(AppendOutcome.Committed, await durable);
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1, prefix: "later")));
        Assert.Null(log.NoSpaceReason);
        Assert.Null(log.Failure);
        Assert.Equal(4, Replica.State.Revision);
    }

    [Fact]
    public async Task Closing_with_a_full_store_reports_an_unknown_outcome_and_keeps_the_record()
    {
        var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(1));
        Store.IsFull = true;
        var durable = log.Append(Puts(1, prefix: "durable"));
        Assert.True(SpinWait.SpinUntil(() => Store.Refusals > 0, Generous), "the store was not asked");
        log.Dispose();
        Assert.True((await Assert.ThrowsAsync<EtcdException>(() => durable)).OutcomeUnknown);

        using var again = new Replica(new MemoryStore());
        using var records = SegmentLog.Open(
            Options, 0, (index, record) => again.Apply(index, LogRecord.Decode(record)), NullLogger.Instance);
        again.Publish();
        Assert.Equal(3, again.State.Revision);
    }

    [Fact]
    public async Task A_full_disk_accepts_only_compactions()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(3));
        Disk = DiskCapacity.Compactions;
        Assert.Equal(EtcdError.NoSpace, (await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1)))).Error);
        await log.Compact(3, Caller.Server);
        Assert.Equal(3, Replica.State.CompactedRevision);

        // The commit log does not check a deletion's size: puts are rejected before they get this far.
        Disk = DiskCapacity.Deletions;
        Assert.NotNull(log.NoSpaceReason);
        Assert.Equal(AppendOutcome.Committed, await log.Append(Puts(1)));
        Disk = DiskCapacity.Writes;
        Assert.Null(log.NoSpaceReason);
    }

    // Moving deleted key-values to the history takes disk space, which becomes available only once they are removed.
    [Fact]
    public async Task On_a_full_disk_a_large_deletion_completes_once_it_is_compacted()
    {
        using var log = Open(new FaultyFiles((_, _) => false));
        await log.Append(Puts(3));
        FullFrom = 5;
        await log.Append(DeletionOfAll());
        Assert.Equal(EtcdError.NoSpace, (await Assert.ThrowsAsync<EtcdException>(() => log.Append(Puts(1)))).Error);
        Assert.True(Replica.HasBulkDeletions);
        await log.Compact(5, Caller.Server);
        await Eventually.Holds(
            "all have left the store",
            () => Task.FromResult(!Replica.HasBulkDeletions),
            TimeSpan.FromSeconds(60),
            TestContext.Current.CancellationToken);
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
    public async Task A_log_that_stops_with_a_record_that_it_cannot_apply_keeps_the_cause()
    {
        var log = Open(new FaultyFiles((_, _) => false));
        Store.IsFull = true;
        var put = log.Append(Puts(1));
        await Eventually.Holds(
            "the apply fails", () => Task.FromResult(Store.Refusals > 0), Generous, TestContext.Current.CancellationToken);

        log.Dispose();

        await Assert.ThrowsAsync<EtcdException>(() => put);
        Assert.True(StoreFullException.IsCauseOf(log.FailureCause), log.Failure);
        Store.IsFull = false;
    }

    [Fact]
    public void A_store_that_is_full_at_the_start_of_a_term_ends_the_term()
    {
        Store.IsFull = true;
        Assert.Throws<StoreFullException>(() => Open(new FaultyFiles((_, _) => false)));
    }
}
