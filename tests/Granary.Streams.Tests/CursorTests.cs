using Granary.Streams.Reading;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Streams.Tests;

/// <summary>The cursors of one replica, without Orleans.</summary>
public sealed class CursorTests : IDisposable
{
    private readonly TestStore _store = new(replicas: 1);
    private readonly CancellationTokenSource _timeout = new(Generous);
    private readonly CommitFanOut _fanOut;

    public CursorTests() => _fanOut = new CommitFanOut(_store.Replicas[0], NullLogger<CommitFanOut>.Instance);

    public void Dispose()
    {
        _fanOut.Dispose();
        _store.Dispose();
        _timeout.Dispose();
    }

    [Fact]
    public async Task Cursors_that_start_anywhere_during_writes_read_exactly_the_stored_events()
    {
        var seed = Seeds.Next();
        var random = new Random(seed);
        string[] prefixes = ["a/", "a/b/", "c/"];
        List<(string Prefix, long From, Task<List<Commit>> Commits)> readers = [];
        for (var i = 0; i < Tier.Count(quick: 600, full: 2000); i++)
        {
            var prefix = prefixes[random.Next(prefixes.Length)];
            _ = random.Next(200) switch
            {
                0 => _store.Put(SiloTest.Keys(prefix, 5000)),
                < 10 => _store.Delete(prefix),
                < 15 => _store.Put(new byte[300_000], prefixes),
                _ => _store.Put([(byte)i], prefix + random.Next(5), "other"),
            };
            if (i % 40 == 0)
            {
                var from = random.NextInt64(1, _store.Revision + 10);
                readers.Add((prefix, from, Task.Run(() => ReadToEnd(_fanOut.Open(ReservedKeys.Under(prefix), from)))));
            }
        }

        _store.Put("a/b/end", "c/end");
        using var view = _store.Replicas[0].View();
        var all = view.Events(1, view.Revision).Select(change => view.ReadEvent(change, withPrevious: true)).ToList();
        foreach (var (prefix, from, reading) in readers)
        {
            var (commits, keys) = (await reading, ReservedKeys.Under(prefix));
            var expected = all.Where(change => change.Kv.ModRevision >= from && keys.Contains(change.Kv.Key));
            Assert.True(expected.SequenceEqual(commits.SelectMany(static commit => commit.Events)), $"{prefix} from {from}");
            Assert.All(commits.Zip(commits[1..]), static two => Assert.Equal(two.First.Revision == two.Second.Revision, two.First.HasMore));
        }
    }

    [Fact]
    public async Task A_cursor_that_is_not_read_holds_bounded_memory_and_loses_nothing()
    {
        using var stalled = _fanOut.Open(ReservedKeys.Under("a/"), 2);
        using var other = _fanOut.Open(ReservedKeys.Under("a/"), 2);
        foreach (var key in SiloTest.Keys("a/", 1000).Append("a/end"))
        {
            _store.Put(new byte[10_000], key);
            other.Acknowledge(await other.Read(_timeout.Token));
        }

        Assert.InRange((await stalled.Read(_timeout.Token)).Items.Length, 1, 30);
        Assert.Equal(Enumerable.Range(2, 1001), (await ReadToEnd(stalled)).Select(static commit => (int)commit.Revision));
    }

    [Fact]
    public async Task A_compaction_within_a_large_commit_leaves_it_incomplete_and_is_reported()
    {
        var revision = _store.Put(SiloTest.Keys("a/", 20_000));
        using var cursor = _fanOut.Open(ReservedKeys.Under("a/"), revision);
        await cursor.Read(_timeout.Token);
        _store.Compact(_store.Put("other"));
        List<StreamItem> items = [];
        while (items is not [.., { Commit: null }])
        {
            var batch = await cursor.Read(_timeout.Token);
            items.AddRange(batch.Items);
            cursor.Acknowledge(batch);
        }

        Assert.All(items[..^1], static part => Assert.True(part.Commit!.HasMore));
        Assert.Equal((revision, revision + 1), (items[^1].Revision, items[^1].Next.Revision));
    }

    private async Task<List<Commit>> ReadToEnd(StreamCursor cursor)
    {
        List<Commit> commits = [];
        while (commits.Count == 0 || !commits[^1].Events[^1].Kv.Key.Span.EndsWith("end"u8))
        {
            var batch = await cursor.Read(_timeout.Token);
            commits.AddRange(batch.Items.Select(static item => item.Commit!));
            cursor.Acknowledge(batch);
        }

        return commits;
    }
}
