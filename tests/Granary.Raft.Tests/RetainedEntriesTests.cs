using Granary.Raft.Tests.Simulation;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Snapshots;
using Granary.TestSupport;

namespace Granary.Raft.Tests;

public sealed class RetainedEntriesTests
{
    private const long Mebibyte = 1 << 20;

    [Fact]
    public void Every_read_returns_the_added_entries_and_the_files_stay_within_their_limit()
    {
        const int Limit = 100_000;
        var random = new Random(Seeds.Next("GRANARY_SEED"));
        using var retained = TemporaryEntries.Create();
        List<RaftEntry> log = [new(1, EntryKind.Data, default)];
        for (var index = 0; index < 3000; index++)
        {
            var payload = new byte[random.Next(300)];
            random.NextBytes(payload);
            log.Add(new RaftEntry(log[^1].Term + random.Next(2), EntryKind.Data, payload));
            retained.Add(index, log[index].Term, log[^1]);
            retained.Discard(replicated: 0, Limit);

            Assert.InRange(retained.SizeBytes, 0, Limit);
            var previous = Math.Max(0, index - random.Next(300));
            var (term, entries) = retained.Read(previous, maxBytes: 1000)!.Value;
            Assert.Equal(log[previous].Term, term);
            Assert.InRange(entries.Sum(static entry => entry.Payload.Length), 0, 1000);
            Assert.Equal(log.Skip(previous + 1).Take(Math.Max(1, entries.Count)).Select(Describe), entries.Select(Describe));
        }

        Assert.Null(retained.Read(previous: 0, maxBytes: 1000));
        Assert.Null(retained.Read(previous: 3000, maxBytes: 1000));
    }

    [Fact]
    public void Entries_that_all_members_have_are_released()
    {
        using var retained = Filled(TemporaryEntries.CreateFile);

        retained.Discard(replicated: 99, long.MaxValue);
        Assert.NotNull(retained.Read(previous: 99, maxBytes: 0));

        retained.Discard(replicated: 100, long.MaxValue);
        Assert.True(retained.IsEmpty);
    }

    [Fact]
    public void Entries_before_a_gap_are_discarded()
    {
        using var retained = Filled(TemporaryEntries.CreateFile);

        retained.Add(previousIndex: 200, previousTerm: 7, new RaftEntry(8, EntryKind.Data, default));

        Assert.Null(retained.Read(previous: 99, maxBytes: 0));
        Assert.Equal(7, retained.Read(previous: 200, maxBytes: 0)?.PreviousTerm);
    }

    [Fact]
    public void A_damaged_block_is_not_returned()
    {
        var file = TemporaryEntries.CreateFile();
        using var retained = Filled(() => file);

        RandomAccess.Write(file.SafeFileHandle, [0xff], fileOffset: 5);

        Assert.Null(retained.Read(previous: 0, maxBytes: 0));
        Assert.NotNull(retained.Read(previous: 50, maxBytes: 0));
    }

    [Fact]
    public void A_failed_write_discards_the_entries()
    {
        using var retained = TemporaryEntries.Create(static () => throw new IOException("the disk is full"));

        Assert.Throws<IOException>(() => retained.Add(previousIndex: 0, previousTerm: 1, new RaftEntry(1, EntryKind.Data, new byte[500])));

        Assert.True(retained.IsEmpty);
    }

    [Theory]
    [InlineData(100, false, 0)]
    [InlineData(3000, false, 1500)]
    [InlineData(1, true, 256)]
    [InlineData(3000, true, 12_000)]
    public void The_limit_follows_the_store(long store, bool isHeld, long expected) =>
        Assert.Equal(expected * Mebibyte, LogRetention.LimitOf(store * Mebibyte, 64 * Mebibyte, isHeld));

    [Theory]
    [InlineData(64, 100_000, 64)]
    [InlineData(64, 100, 36)]
    [InlineData(64, 0, 8)]
    [InlineData(1, 0, 1)]
    public void The_journal_keeps_less_for_a_lagging_member_on_a_disk_with_little_space(long log, long allowance, long expected) =>
        Assert.Equal(expected * Mebibyte, LogRetention.JournalLimitOf(log * Mebibyte, allowance * Mebibyte));

    private static string Describe(RaftEntry entry) => $"{entry.Term} {entry.Kind} {Convert.ToHexString(entry.Payload.Span)}";

    private static RetainedEntries Filled(Func<FileStream> createFile)
    {
        var retained = TemporaryEntries.Create(createFile);
        for (var index = 0; index < 100; index++)
        {
            retained.Add(index, previousTerm: 1, new RaftEntry(1, EntryKind.Data, new byte[20]));
        }

        return retained;
    }
}
