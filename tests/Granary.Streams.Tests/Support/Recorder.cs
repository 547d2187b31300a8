using System.Collections.Concurrent;
using Granary.TestSupport;
using Orleans.Streams;

namespace Granary.Streams.Tests.Support;

/// <summary>An observer that records the key of each event, and each gap.</summary>
internal sealed class Recorder : IAsyncObserver<Commit>
{
    private int _calls;

    public ConcurrentQueue<string> Entries { get; } = new();

    public ConcurrentQueue<Commit> Commits { get; } = new();

    /// <summary>Runs at the start of each call, with null for an error. If it throws, nothing is recorded.</summary>
    public Func<Commit?, Task> Before { get; set; } = static _ => Task.CompletedTask;

    public bool IsFailing { get; set; }

    public async Task OnNextAsync(Commit item, StreamSequenceToken? token = null)
    {
        Assert.Equal(new RevisionToken(item.Revision), token);
        await Enter(item);
        Commits.Enqueue(item);
        item.Events.ToList().ForEach(change => Entries.Enqueue(change.Kv.Key.ToStringUtf8()));
    }

    public async Task OnErrorAsync(Exception ex)
    {
        await Enter(null);
        var gap = (RevisionCompactedException)ex;
        Entries.Enqueue(gap.IsAfterReset ? "reset" : $"compacted to {gap.CompactedRevision}");
    }

    public Task IsCalled(int times) => Until($"{times} calls", () => Volatile.Read(ref _calls) >= times);

    /// <summary>Waits for as many entries as are expected, and compares them.</summary>
    public async Task Receives(params IReadOnlyList<string> expected)
    {
        await Until($"{expected.Count} entries up to {expected[^1]}", () => Entries.Count >= expected.Count);
        Assert.Equal(expected, Entries);
    }

    /// <summary>Waits for the last expected entry, and compares the first deliveries.</summary>
    public async Task ReceivesAtLeastOnce(params IReadOnlyList<string> expected)
    {
        await Until(expected[^1], () => Entries.Contains(expected[^1]));
        Assert.Equal(expected, Entries.Distinct());
    }

    public static Task Until(string what, Func<bool> condition) =>
        Eventually.Holds(what, () => Task.FromResult(condition()), Generous, TestContext.Current.CancellationToken);

    private Task Enter(Commit? commit)
    {
        var isFailing = IsFailing;
        Interlocked.Increment(ref _calls);
        return isFailing ? throw new InvalidOperationException("The test makes this handler fail.") : Before(commit);
    }
}
