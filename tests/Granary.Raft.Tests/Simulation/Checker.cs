using Granary.Replication;
using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests.Simulation;

/// <summary>Observes a simulated cluster, and collects violations of Raft's safety properties. Each violation starts with the name of its property.</summary>
internal sealed class Checker(VoterSet founders)
{
    public const string ElectionSafety = "election safety";
    public const string LogMatching = "log matching";
    public const string StateMachineSafety = "state machine safety";
    public const string Durability = "durability";
    public const string StaleRead = "stale read";
    public const string Publication = "publication";
    public const string Trimming = "trimming";
    public const string Witness = "witness";

    private readonly Lock _gate = new();
    private readonly List<string> _violations = [];
    private readonly Dictionary<TermNumber, ulong> _leaders = [];
    private readonly Dictionary<(ulong Member, TermNumber Term), ulong> _votes = [];
    private readonly Dictionary<(RaftIndex Index, TermNumber Term), (TermNumber? PreviousTerm, string Payload)> _written = [];
    private readonly Dictionary<RaftIndex, RaftEntry> _committed = [];

    // By index, a term in which the entry was known to be committed. Only the leaders of earlier terms may lack it.
    private readonly Dictionary<RaftIndex, TermNumber> _committedIn = [];
    private readonly Dictionary<ulong, DiskModel> _disks = [];
    private readonly List<(RaftIndex Index, TermNumber Term, VoterSet Voters)> _voterSets = [(1, 1, founders)];
    private RaftIndex _published;
    private RaftIndex _visible;
    private RaftIndex _acknowledged;

    public IReadOnlyList<string> Violations => Locked(_violations.ToList);

    /// <summary>The highest index whose proposal has succeeded.</summary>
    public RaftIndex LastAcknowledged => Locked(() => _acknowledged);

    /// <summary>The index of the latest write that a read at any member may have returned.</summary>
    public RaftIndex LastVisible => Locked(() => _visible);

    /// <summary>How often a witness has discarded entries.</summary>
    public int WitnessTrims { get; private set; }

    public int Terms => Locked(() => _leaders.Count);

    public int VoterChanges => Locked(() => _committed.Values.Count(static entry => entry.Kind == EntryKind.Voters));

    public void Report(string property, string detail) => Locked(() => Require(false, property, detail));

    public void ActsAsLeader(ulong member, TermNumber term) => Locked(() =>
        Require(_leaders.TryAdd(term, member) || _leaders[term] == member, ElectionSafety, $"members {_leaders[term]} and {member} both lead term {term}"));

    public void GrantedVote(ulong member, TermNumber term, ulong candidate) => Locked(() =>
        Require(_votes.TryAdd((member, term), candidate) || _votes[(member, term)] == candidate, ElectionSafety, $"member {member} voted twice in term {term}"));

    /// <summary>Applies the frames of one flush to the model of a member's disk.</summary>
    public void Flushed(ulong member, IEnumerable<JournalFrame> frames) => Locked(() =>
    {
        var disk = DiskOf(member);
        var lastCommitted = _committed.Where(entry => _committedIn[entry.Key] <= disk.Vote.Term && disk.Holds(entry.Key, entry.Value.Term))
            .Select(static entry => entry.Key).DefaultIfEmpty().Max();
        foreach (var frame in frames)
        {
            var term = disk.Vote.Term;
            disk.Apply(frame);
            Require(disk.Vote.Term >= term, ElectionSafety, $"member {member} went back from term {term} to {disk.Vote.Term}");
            if (frame is JournalFrame.Entry(var index, var entry))
            {
                Written(member, index, entry, disk.TermAt(index - 1));
            }
        }

        return lastCommitted == 0 || Require(
            disk.Holds(lastCommitted, _committed[lastCommitted].Term),
            Durability,
            $"member {member} removed the committed entry {lastCommitted}");
    });

    /// <summary>Records an entry that a member, whose current term is given, knows to be committed.</summary>
    public void Applied(ulong member, TermNumber term, RaftIndex index, RaftEntry entry) => Locked(() =>
    {
        _committedIn[index] = _committedIn.TryGetValue(index, out var earlier) && earlier < term ? earlier : term;
        return Require(
            _committed.TryAdd(index, entry) || (_committed[index].Term == entry.Term && _committed[index].Payload.Span.SequenceEqual(entry.Payload.Span)),
            StateMachineSafety,
            $"member {member} has another committed entry at index {index}");
    });

    public void Acknowledged(ulong leader, RaftIndex index, RaftEntry entry) => Locked(() =>
    {
        Applied(leader, entry.Term, index, entry);
        _acknowledged = RaftIndex.Max(LastAcknowledged, index);

        // The voter changes that precede the entry in the leader's log. Its member list may lag the last of them by one.
        var quorums = _voterSets
            .Where(set => set.Index < index && (set.Index == 1 || (_committed.GetValueOrDefault(set.Index)?.Term ?? _disks[leader].TermAt(set.Index)) == set.Term))
            .OrderBy(static set => set.Index)
            .TakeLast(2);
        var holders = _disks.Where(disk => disk.Value.Holds(index, entry.Term)).Select(static disk => disk.Key).ToList();
        return Require(
            quorums.Any(set => 2 * set.Voters.Ids.Intersect(holders).Count > set.Voters.Ids.Count),
            Durability,
            $"entry {index} was acknowledged while only the members [{string.Join(", ", holders)}] had it on disk");
    });

    /// <param name="member">The member that served a linearizable read.</param>
    /// <param name="required">The last index that was acknowledged before the read started.</param>
    /// <param name="seen">The index that the read saw.</param>
    public void Read(ulong member, RaftIndex required, RaftIndex seen) =>
        Locked(() => Require(seen >= required, StaleRead, $"member {member} read at index {seen} after {required} was acknowledged"));

    /// <summary>Compares a log that has just replayed its journal with everything that its member has flushed.</summary>
    public void Recovered(ulong member, RaftLog log) => Locked(() =>
        Require(DiskOf(member).Matches(log), Durability, $"member {member} has not recovered what it had flushed"));

    /// <summary>Records that a leader's own reads will see the entries up to an index.</summary>
    public void Published(RaftIndex index) => Locked(() => _published = RaftIndex.Max(_published, index));

    /// <summary>Records that a member's reads see a write.</summary>
    public void MadeVisible(ulong member, RaftIndex index) => Locked(() =>
    {
        _visible = RaftIndex.Max(_visible, index);
        return Require(index <= _published, Publication, $"member {member} applied entry {index} before a leader did");
    });

    /// <summary>Checks a new base: it describes the committed log, and replaces no write after the applied index.</summary>
    public void Trimmed(ulong member, SnapshotMetadata last, RaftIndex applied) => Locked(() =>
    {
        var voters = _voterSets.Where(set => set.Index == 1 || (set.Index <= last.Index && IsCommitted(set.Index, set.Term)))
            .MaxBy(static set => set.Index).Voters;
        var losesWrite = _committed.Any(entry => entry.Key > applied && entry.Key <= last.Index && IsWrite(entry.Value));
        var isCommitted = IsCommitted(last.Index, last.Term) && voters.Ids.SetEquals(last.Voters.Ids);
        return Require(!losesWrite, Trimming, $"member {member} trimmed through {last.Index} but has applied only {applied}")
            && Require(isCommitted, Trimming, $"the base {last.Index} of member {member} differs from the committed log");
    });

    /// <summary>Checks that a witness has discarded only entries that a majority has without it. The voters must be the founders.</summary>
    public void WitnessTrimmed(ulong witness, SnapshotMetadata last) => Locked(() =>
    {
        WitnessTrims++;
        var copies = founders.Ids.Count(id => id != witness && DiskOf(id).Holds(last.Index, last.Term));
        return Require(2 * copies > founders.Ids.Count, Witness, $"entry {last.Index} was discarded while {copies} full voters had it");
    });

    /// <summary>Whether an entry changes the state machine.</summary>
    public static bool IsWrite(RaftEntry entry) => entry is { Kind: EntryKind.Data, Payload.IsEmpty: false };

    private bool IsCommitted(RaftIndex index, TermNumber term) => _committed.GetValueOrDefault(index)?.Term == term;

    private DiskModel DiskOf(ulong member) => _disks.TryGetValue(member, out var known) ? known : _disks[member] = new DiskModel();

    private void Written(ulong member, RaftIndex index, RaftEntry entry, TermNumber? previousTerm)
    {
        var content = (previousTerm, Convert.ToHexString(entry.Payload.Span));
        if (_written.TryAdd((index, entry.Term), content) && entry.Kind == EntryKind.Voters)
        {
            _voterSets.Add((index, entry.Term, VoterSet.Decode(entry.Payload.Span)));
        }

        Require(_written[(index, entry.Term)] == content, LogMatching, $"member {member} has another entry {index} of term {entry.Term}, or another one before it");
        Require(previousTerm <= entry.Term, LogMatching, $"member {member} has entry {index} of term {entry.Term} after one of term {previousTerm}");
    }

    private bool Require(bool holds, string property, string detail)
    {
        if (!holds)
        {
            _violations.Add($"{property}: {detail}");
        }

        return holds;
    }

    private T Locked<T>(Func<T> work)
    {
        lock (_gate)
        {
            return work();
        }
    }
}
