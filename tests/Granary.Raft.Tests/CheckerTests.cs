using Granary.Raft.Tests.Simulation;
using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests;

/// <summary>The checker's rules for the engine. Member 1 and the witness, member 3, have the committed entry 2.</summary>
public sealed class CheckerTests
{
    private static readonly VoterSet Voters = new([1, 2, 3]);
    private static readonly RaftEntry Write = new(2, EntryKind.Data, "a"u8.ToArray());
    private static readonly SnapshotMetadata AfterWrite = new(2, 2, Voters);
    private static readonly JournalFrame[] Frames =
        [new JournalFrame.Base(new(2, 1), 1, new SnapshotMetadata(1, 1, Voters)), new JournalFrame.Entry(2, Write)];

    private readonly Checker _checker = new(Voters);

    public CheckerTests()
    {
        _checker.Flushed(1, Frames);
        _checker.Flushed(3, Frames);
        _checker.Acknowledged(1, 2, Write);
    }

    [Fact]
    public void A_witness_may_discard_an_entry_only_when_the_full_members_have_it()
    {
        _checker.WitnessTrimmed(3, AfterWrite);
        AssertFoundOnce(Checker.Witness);
        _checker.Flushed(2, Frames);
        _checker.WitnessTrimmed(3, AfterWrite);
        AssertFoundOnce(Checker.Witness);
    }

    [Fact]
    public void A_write_may_become_visible_only_after_its_publication()
    {
        _checker.MadeVisible(2, 2);
        AssertFoundOnce(Checker.Publication);
        _checker.Published(2);
        _checker.MadeVisible(2, 2);
        AssertFoundOnce(Checker.Publication);
    }

    [Theory]
    [InlineData(1, 2, 3)]
    [InlineData(2, 1, 3)]
    [InlineData(2, 2, 4)]
    public void A_base_must_be_applied_and_have_the_committed_term_and_voters(int applied, int term, ulong lastVoter)
    {
        _checker.Trimmed(1, AfterWrite, applied: 2);
        Assert.Empty(_checker.Violations);
        _checker.Trimmed(1, new SnapshotMetadata(2, term, new VoterSet([1, 2, lastVoter])), applied);
        AssertFoundOnce(Checker.Trimming);
    }

    [Fact]
    public async Task A_log_must_recover_what_was_flushed()
    {
        await using var empty = new SimulatedCluster(1);
        using var log = new RaftLog(empty[1].Disk.Open);
        _checker.Recovered(1, log);
        AssertFoundOnce(Checker.Durability);
    }

    private void AssertFoundOnce(string property) =>
        Assert.StartsWith(property, Assert.Single(_checker.Violations), StringComparison.Ordinal);
}
