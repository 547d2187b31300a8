using System.Threading.Channels;
using Granary.Storage.Replicas.Feed;
using Granary.Streams.Reading;

namespace Granary.Streams.Tests;

/// <summary>A reader of the feed never stalls, so the owner of a fan-out needs no fallback.</summary>
public sealed class FeedReaderTests : ICommitFilter, IDisposable
{
    private readonly TestStore _store = new(replicas: 1);
    private readonly CancellationTokenSource _timeout = new(Generous);
    private readonly Channel<Commit[]> _batches = Channel.CreateUnbounded<Commit[]>();

    public Lock Gate { get; } = new();

    bool ICommitFilter.TrySkip(IReadOnlyList<AppliedCommit> commits) => false;

    public void Dispose()
    {
        _store.Dispose();
        _timeout.Dispose();
    }

    [Fact]
    public void A_large_commit_in_history_is_unlisted_and_its_neighbors_are_complete()
    {
        using var store = new TestStore(replicas: 1);
        store.Put("before");
        store.Put(SiloTest.Keys("a/", 4097));
        store.Put(SiloTest.Keys("b/", 4096));
        store.Put("after");
        var commits = HistoryCommits.Read(store.Replicas[0], 1)!.Concat(HistoryCommits.Read(store.Replicas[0], 4)!);
        Assert.Equal(
            [(2L, 1, true), (3L, 0, false), (4L, 4096, true)],
            commits.Select(static commit => (commit.Revision, commit.Events.Count, commit.Unlisted is null)));
    }

    [Fact]
    public async Task Dropped_commits_are_reported_without_a_further_write()
    {
        _store.Put(new byte[100_000], "a");
        var newest = _store.Put(new byte[100_000], "b");
        using var reader = new FeedReader(_store.Replicas[0].Feed, from: 2, this);
        reader.Start(Record, _batches.Writer.Complete, TaskScheduler.Default);

        var commit = Assert.Single(await _batches.Reader.ReadAsync(_timeout.Token));
        Assert.Equal(newest, commit.Revision);
        Assert.Equal(FeedCommits.AllKeys, commit.Unlisted);
    }

    [Fact]
    public async Task A_batch_is_repeated_after_its_handler_has_failed()
    {
        var revision = _store.Put("a");
        var failures = 0;
        using var reader = new FeedReader(_store.Replicas[0].Feed, revision, this);
        reader.Start(commits => failures == 0 ? throw new IOException() : Record(commits), _ => failures++, TaskScheduler.Default);

        Assert.Equal(revision, Assert.Single(await _batches.Reader.ReadAsync(_timeout.Token)).Revision);
    }

    private Task Record(Commit[] commits) => _batches.Writer.WriteAsync(commits, _timeout.Token).AsTask();
}
