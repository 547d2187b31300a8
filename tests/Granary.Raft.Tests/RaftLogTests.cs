using Granary.Log.Segments;
using Granary.Replication;
using Granary.Replication.Raft.Log;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Raft.Tests;

/// <summary>The Raft log on real segment files.</summary>
public sealed class RaftLogTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("granary-raft-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private string[] Segments => [.. Directory.GetFiles(_directory, "*.segment").Order()];

    [Fact]
    public async Task The_log_equals_a_model_after_random_appends_conflicts_trims_snapshots_and_restarts()
    {
        var seed = Seeds.Next();
        var random = new Random(seed);
        var (term, vote, first, entries) = (1L, 0UL, 2L, new List<RaftEntry>());
        var log = Open();
        try
        {
            await log.Bootstrap(new VoterSet([1, 2, 3]), term: 1);
            for (var step = 0; step < Tier.Count(quick: 400, full: 4000); step++)
            {
                var uncommitted = random.NextInt64(log.CommitIndex.Value, (log.LastIndex + 1).Value) + 1;
                switch (random.Next(10))
                {
                    case 0:
                        await log.SaveVote(new TermNumber(++term), vote = (ulong)random.Next(4));
                        entries.RemoveRange((int)(uncommitted - first), (int)(log.LastIndex.Value + 1 - uncommitted));
                        entries.Add(NewEntry());
                        await log.Accept(new RaftIndex(uncommitted), [entries[^1]]);
                        break;
                    case 1 or 2:
                        await log.Commit(new RaftIndex(uncommitted - 1), Cancellation);
                        await log.TrimDurably(new RaftIndex(uncommitted - 1));
                        entries.RemoveRange(0, (int)(uncommitted - first));
                        first = uncommitted;
                        break;
                    case 3:
                        await log.SaveVote(new TermNumber(++term), vote = 0);
                        first = uncommitted + random.Next(3) + 1;
                        entries.Clear();
                        await log.Install(new SnapshotMetadata(new RaftIndex(first - 1), new TermNumber(term), log.Voters));
                        break;
                    case 4:
                        log.Dispose();
                        log = Open();
                        break;
                    default:
                        entries.Add(NewEntry());
                        await log.Accept(log.LastIndex + 1, [entries[^1]]);
                        break;
                }

                Assert.Equal((term, vote, first - 1, "1, 2, 3"), (log.Term.Value, log.VotedFor, log.Base.Index.Value, $"{log.Voters}"));
                Assert.Equal(entries.Select(Text), log.Read(new RaftIndex(first), RaftIndex.MaxValue, long.MaxValue).Entries.Select(Text));
            }

            await log.Install(new SnapshotMetadata(log.LastIndex + 1, new TermNumber(term), log.Voters));
            Assert.InRange(Segments.Length, 1, 2);
        }
        finally
        {
            log.Dispose();
        }

        RaftEntry NewEntry() => new(new TermNumber(term), EntryKind.Data, random.GetItems<byte>([1, 2, 3], random.Next(3000)));

        static string Text(RaftEntry entry) => $"{entry.Term} {Convert.ToBase64String(entry.Payload.Span)}";
    }

    [Fact]
    public async Task After_a_restart_every_voter_change_but_the_last_is_in_force()
    {
        using (var log = Open())
        {
            await log.Bootstrap(new VoterSet([1]), term: 1);
            await log.Accept(2, [Voters(1, 2), Voters(1, 2, 3), Voters(1, 2, 3, 4)]);
        }

        using var restarted = Open();
        Assert.Equal(("1, 2, 3", 3, 4), ($"{restarted.Voters}", restarted.CommitIndex, restarted.PendingVoterChange));
        Assert.Throws<InvalidOperationException>(() => restarted.TryPropose(Voters(1, 2)));
    }

    [Fact]
    public async Task A_follower_that_accepts_a_voter_change_puts_the_previous_one_in_force()
    {
        using var log = Open();
        await log.Bootstrap(new VoterSet([1, 2, 3]), term: 1);
        await log.Accept(2, [Voters(1, 2, 3, 4), Voters(1, 2, 3, 4, 5)]);
        Assert.Equal(("1, 2, 3, 4", 2), ($"{log.Voters}", log.CommitIndex));
        await log.Accept(4, [Voters(2, 3, 4, 5)]);
        Assert.Equal(("1, 2, 3, 4, 5", 3), ($"{log.Voters}", log.CommitIndex));
    }

    [Fact]
    public async Task A_snapshot_before_the_commit_index_changes_nothing()
    {
        using var log = Open();
        await log.Bootstrap(new VoterSet([1]), term: 1);
        await log.Accept(2, [.. Enumerable.Repeat(new RaftEntry(1, EntryKind.Data, default), 29)]);
        await log.Commit(20, Cancellation);
        await log.TrimDurably(20);
        await log.Install(new SnapshotMetadata(10, 1, log.Voters));
        Assert.Equal((20, 30), (log.Base.Index, log.LastIndex));
    }

    [Fact]
    public async Task A_missing_oldest_segment_is_reported()
    {
        using (var log = Open())
        {
            await log.Bootstrap(new VoterSet([1]), term: 1);
            await log.Accept(2, [.. Enumerable.Repeat(new RaftEntry(1, EntryKind.Data, new byte[3000]), 30)]);
        }

        File.Delete(Segments[0]);
        Assert.Contains("a log segment is missing", Assert.Throws<InvalidDataException>(Open).Message, StringComparison.Ordinal);
    }

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private static RaftEntry Voters(params ulong[] ids) => new(1, EntryKind.Voters, new VoterSet(ids).Encode());

    private RaftLog Open() => new(replay => SegmentLog.Open(
        new SegmentLogOptions { Directory = _directory, SegmentBytes = 32 << 10, MaxRecordBytes = 4 << 10 }, after: null, replay, NullLogger.Instance));
}
