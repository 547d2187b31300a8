using Google.Protobuf;
using Granary.Model;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Feed;
using Granary.Storage.Stores.Memory;

namespace Granary.Storage.Tests;

/// <summary>The feed retains the commits that its subscribers have yet to read, and little else.</summary>
public sealed class CommitFeedTests : IDisposable
{
    private const int MaxBytes = 1 << 20;
    private const int Commits = 1_000;

    private readonly Replica _replica = new(new MemoryStore(), MaxBytes);
    private readonly AppliedLog _log;

    public CommitFeedTests() => _log = new AppliedLog(_replica);

    public void Dispose() => _replica.Dispose();

    [Fact]
    public void Commits_that_were_read_are_dropped_early()
    {
        using var reader = _replica.Feed.Follow(_replica.State.Revision + 1);
        for (var i = 0; i < Commits; i++)
        {
            Put(1_000);
            reader.Next = _replica.State.Revision + 1;
        }

        Assert.Null(_replica.Feed.Read(_replica.State.Revision - (Commits / 2), 1));
        Assert.NotNull(_replica.Feed.Read(_replica.State.Revision, 1));
    }

    [Fact]
    public void Commits_are_retained_for_a_lagging_subscriber_up_to_the_limit()
    {
        var next = _replica.State.Revision + 1;
        using var slow = _replica.Feed.Follow(next);
        using var quick = _replica.Feed.Follow(next);
        for (var i = 0; i < Commits / 4; i++)
        {
            Put(1_000);
            quick.Next = _replica.State.Revision + 1;
        }

        Assert.Equal(next, _replica.Feed.Read(slow.Next, 1)![0].Revision);
        for (var i = 0; i < Commits; i++)
        {
            Put(1_000);
        }

        Assert.Null(_replica.Feed.Read(slow.Next, 1));
    }

    [Fact]
    public void A_subscriber_is_woken_at_the_first_commit_that_its_filter_does_not_skip()
    {
        using var follower = _replica.Feed.Follow(2, new EmptyValueFilter());
        var waiting = follower.WaitForNext();
        Put(0);
        Put(0);
        Assert.Equal((false, 4), (waiting.IsCompleted, follower.Next));
        Put(1);
        Put(0);
        Assert.Equal((true, 4), (waiting.IsCompleted, follower.Next));
    }

    [Fact]
    public void A_busy_filter_does_not_delay_a_commit()
    {
        var filter = new EmptyValueFilter();
        using var follower = _replica.Feed.Follow(2, filter);
        var waiting = follower.WaitForNext();
        lock (filter.Gate)
        {
            var publisher = new Thread(() => Put(0));
            publisher.Start();
            Assert.True(publisher.Join(Generous));
        }

        Assert.Equal((true, 2), (waiting.IsCompleted, follower.Next));
    }

    [Fact]
    public void Unsubscribing_ends_the_wait_and_the_filtering()
    {
        var follower = _replica.Feed.Follow(2, new EmptyValueFilter());
        var waiting = follower.WaitForNext();
        follower.Dispose();
        Assert.True(waiting.IsCompleted && follower.WaitForNext().IsCompleted);
        Put(0);
        Assert.Equal(2, follower.Next);
    }

    private void Put(int bytes) => _log.Write(
        new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[bytes]) }, TestContext.Current.CancellationToken);

    private sealed class EmptyValueFilter : ICommitFilter
    {
        public Lock Gate { get; } = new();

        public bool TrySkip(IReadOnlyList<AppliedCommit> commits) => commits.All(static commit => commit.EventAt(0).Kv.Value.IsEmpty);
    }
}
