using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;

namespace Granary.Storage.Tests;

public abstract partial class ReplicaTests
{
    [Fact]
    public void A_bulk_deletion_is_visible_atomically_and_is_cleaned_up_in_steps()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());

        // Each step reads every key at every revision.
        var keys = Tier.Count(quick: 40, full: 100);
        var history = new History(replica, listedDeletions: keys - 1);
        history.Write(new LeaseGrantRequest { ID = 7, TTL = 60 });
        for (var i = 0; i < keys; i++)
        {
            history.Write(new PutRequest { Key = ByteString.CopyFromUtf8($"k{i:D2}"), Lease = 7 });
        }

        history.Write(new LeaseRevokeRequest { ID = 7 });
        var deleted = history.Model.Revision;
        for (var left = keys; left >= 0; left--)
        {
            Assert.Equal(left, Stored(replica, Family.Latest));
            using var view = replica.View();
            Assert.Equal(keys, view.Events(deleted, deleted).Count());
            history.MustReadAlike([Everything()]);
            CleanUpBulkDeletion(replica, 1);
        }

        Assert.False(replica.HasBulkDeletions);
    }

    [Fact]
    public async Task A_bulk_deletion_waits_for_callers_that_need_a_state_without_one_and_no_caller_waits_for_a_blocked_one()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        var history = new History(replica, listedDeletions: 0);
        PutAndDelete(history);
        Assert.True(replica.HasBulkDeletions);
        Assert.True(replica.WaitForSpace().IsCompleted);
        var settled = replica.SettledView(Cancellation).AsTask();
        var room = replica.WaitForSpace();
        Assert.False(room.IsCompleted);
        while (replica.HasBulkDeletions)
        {
            CleanUpBulkDeletion(replica, 1);
        }

        (await settled.WaitAsync(TimeSpan.FromSeconds(60), Cancellation)).Dispose();
        await room.WaitAsync(TimeSpan.FromSeconds(60), Cancellation);

        PutAndDelete(history);
        Assert.True(replica.HasBulkDeletions);
        settled = replica.SettledView(Cancellation).AsTask();
        room = replica.WaitForSpace();
        replica.StopBulkDeletions(new InvalidOperationException("the log has failed"));
        await Assert.ThrowsAsync<InvalidOperationException>(() => settled.WaitAsync(TimeSpan.FromSeconds(60), Cancellation));
        await Assert.ThrowsAsync<InvalidOperationException>(() => replica.SettledView(Cancellation).AsTask());
        await room.WaitAsync(TimeSpan.FromSeconds(60), Cancellation);
        Assert.True(replica.WaitForSpace().IsCompleted);
    }

    [Fact]
    public async Task A_caller_gets_a_state_without_bulk_deletions_although_more_keep_arriving()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        var history = new History(replica, listedDeletions: 0);
        PutAndDelete(history);
        var settled = replica.SettledView(Cancellation).AsTask();
        using var leaving = new CancellationTokenSource();
        var left = replica.SettledView(leaving.Token).AsTask();
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => left);

        // The first deletion is not removed from the store before the next one arrives.
        Assert.False(settled.IsCompleted);
        PutAndDelete(history);
        var view = await settled.WaitAsync(TimeSpan.FromSeconds(60), Cancellation);
        Assert.True(replica.HasBulkDeletions);
        Assert.True(view.Revision < history.Model.Revision);
        Assert.Empty(view.State.BulkDeletions);
        Assert.Equal(2, replica.OpenViewCount);
        view.Dispose();
        Assert.Equal(1, replica.OpenViewCount);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void The_cleanup_of_a_compacted_deletion_keeps_history_only_while_it_is_pinned(bool owed)
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open()) { HasSpaceForHistory = () => false };
        replica.Pin.Update(position: null, pinned: owed ? 0 : null, steps: 0);
        var history = new History(replica, listedDeletions: 0);
        PutAndDelete(history);
        CleanUpBulkDeletion(replica, 4);
        Assert.False(replica.CanCleanUpBulkDeletion);
        history.Compact(history.Model.Revision);
        Assert.Equal(!owed, replica.CanCleanUpBulkDeletion);
        while (replica.HasBulkDeletions)
        {
            CleanUpBulkDeletion(replica, 1);
            history.MustReadAlike([Everything()]);
        }

        Assert.Equal(owed ? 10 : 4, Stored(replica, Family.History));
    }

    [Fact]
    public void Without_space_for_history_deletions_accumulate_and_block_nothing()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open()) { HasSpaceForHistory = () => false };
        var history = new History(replica, listedDeletions: 0);
        for (var i = 0; i < 20; i++)
        {
            PutAndDelete(history);
        }

        Assert.Equal(20, replica.State.BulkDeletions.Count);
        history.MustReadAlike([Everything()]);
        history.Compact(history.Model.Revision);
        while (replica.CanCleanUpBulkDeletion)
        {
            CleanUpBulkDeletion(replica, 10);
        }

        Assert.False(replica.HasBulkDeletions);
        history.MustReadAlike([Everything()]);
    }

    /// <summary>How many entries a family has in the store.</summary>
    private static int Stored(Replica replica, Family family)
    {
        using var snapshot = replica.Store.Snapshot();
        using var cursor = snapshot.Scan(family, [], null);
        var stored = 0;
        while (cursor.MoveNext())
        {
            stored++;
        }

        return stored;
    }

    private static void PutAndDelete(History history)
    {
        for (var i = 0; i < 10; i++)
        {
            history.Write(Put("k" + i, "v"));
        }

        history.Write(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") });
    }

    [Fact]
    public void Large_deletions_that_come_faster_than_they_leave_the_store_are_bounded_in_number()
    {
        using var place = new StorePlace(onDisk);
        using var replica = new Replica(place.Open());
        var history = new History(replica, listedDeletions: 0);
        for (var i = 0; i < 40; i++)
        {
            history.Write(Put("k", "v"));
            history.Write(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("k"), RangeEnd = ByteString.CopyFromUtf8("l") });
            Assert.InRange(replica.State.BulkDeletions.Count, 1, 16);
        }

        history.MustReadAlike([Everything()]);
    }
}
