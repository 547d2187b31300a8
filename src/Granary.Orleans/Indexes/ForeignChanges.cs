using Granary.Client;

namespace Granary.Orleans.Indexes;

/// <summary>What a silo has seen of the writes that did not maintain one index. It is thread-safe.</summary>
/// <remarks>
/// Such a write makes the entries of the values that it adds or removes <em>suspect</em>. A suspect entry may be missing or outdated from
/// that write's revision until the one at which it is repaired. So does the deletion of an entry. All other entries
/// are exact. A write by another build of the application is <em>unverified</em> until an <see cref="IndexCheck"/> has compared it.
/// </remarks>
internal sealed class ForeignChanges(TimeProvider time)
{
    // With more suspects, the followers wait for their repair, and queries wait for the followers.
    private const int MaxPending = 20_000;

    // A scan replaces the unverified writes beyond this number. A forgotten mark only makes the deletions of its txn suspect.
    private const int MaxRemembered = 50_000;

    // Longer than most reads take. One that is slower is repeated.
    private static readonly TimeSpan KeepTime = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private readonly List<Suspect> _suspects = [];
    private readonly Dictionary<Bytes, (long Revision, RejectedState State)> _rejected = [];
    private readonly Queue<(long Revision, EntryWriter Writer)> _marks = [];
    private readonly HashSet<UnverifiedWrite> _unverified = [];
    private bool _needsCheck;
    private long _verifiedFrom;
    private long _entriesRevision;
    private long _from = long.MaxValue;

    // Reads before this revision may have needed what has been removed.
    private long _forgotten;

    /// <summary>All foreign writes after this revision are known, as far as the follower has come.</summary>
    public long From => Interlocked.Read(ref _from);

    /// <summary>The same for the writes of other builds.</summary>
    public long VerifiedFrom => Locked(() => Math.Max(_from, _verifiedFrom));

    /// <summary>The revision that the <see cref="EntryFollower"/> has reached.</summary>
    public long EntriesRevision { get => Volatile.Read(ref _entriesRevision); set => Volatile.Write(ref _entriesRevision, value); }

    /// <summary>Why its watch does not advance; null if it does.</summary>
    public string? EntriesFailure { get; set; }

    public bool HasTooManyPending => Locked(() => _suspects.Count(static suspect => suspect.IsPending) > MaxPending);

    public UnverifiedWrite[] Unverified => Locked(() => _unverified.ToArray());

    public bool HasRejected => Locked(() => _rejected.Count > 0);

    /// <summary>Why this silo's last attempt to complete or repair the index has failed; null if it has not.</summary>
    public string? Failure { get; set; }

    /// <summary>Reports that the index's record may have been dropped or distrusted.</summary>
    public void RequestCheck() => Volatile.Write(ref _needsCheck, true);

    /// <summary>Whether a check has been requested since the last call.</summary>
    public bool TakeCheck() => Interlocked.Exchange(ref _needsCheck, false);

    /// <summary>Forgets the writes of states, because the follower starts again after a revision.</summary>
    public void Restart(long revision)
    {
        lock (_gate)
        {
            // Nothing would report a deleted entry again.
            _suspects.RemoveAll(static one => !one.IsPending);
            _rejected.Clear();
            _marks.Clear();
            _unverified.Clear();
            (_from, _forgotten, _verifiedFrom, _needsCheck) = (revision, revision, 0, true);
        }
    }

    /// <summary>Records that the entries which a write has made suspect are unknown.</summary>
    public void AddGap(long revision)
    {
        Interlocked.Exchange(ref _from, Math.Max(From, revision));
        RequestCheck();
    }

    public void AddSuspect(Bytes entry, long revision)
    {
        lock (_gate)
        {
            _suspects.Add(new Suspect(entry, revision));
        }
    }

    /// <summary>Records any write of a state, with a rejection if the index cannot take it.</summary>
    public void SetRejection(Bytes state, long revision, RejectedState? rejection)
    {
        lock (_gate)
        {
            if (rejection is not null)
            {
                _rejected[state] = (_rejected.TryGetValue(state, out var earlier) ? earlier.Revision : revision, rejection);
            }
            else if (_rejected.Remove(state))
            {
                _forgotten = Math.Max(_forgotten, revision);
            }
        }
    }

    /// <summary>Why the index cannot take a state that a foreign writer has stored; null if there is no such state.</summary>
    /// <param name="corrected">The state that a write corrects. Only another one that is unreadable then counts.</param>
    public string? RejectionFor(Bytes? corrected)
    {
        lock (_gate)
        {
            foreach (var (_, state) in _rejected.Values)
            {
                if (corrected is not { } own || state.Prevents(own))
                {
                    return state.Reason;
                }
            }

            return null;
        }
    }

    /// <summary>Records a txn that has maintained the index.</summary>
    public void AddMark(long revision, EntryWriter writer)
    {
        lock (_gate)
        {
            _marks.Enqueue((revision, writer));
            if (_marks.Count > MaxRemembered)
            {
                _marks.Dequeue();
            }
        }
    }

    /// <summary>Returns who has made a revision that the follower has passed, and forgets the earlier ones.</summary>
    public EntryWriter WriterOf(long revision)
    {
        lock (_gate)
        {
            while (_marks.TryPeek(out var earlier) && earlier.Revision < revision)
            {
                _marks.Dequeue();
            }

            return _marks.TryPeek(out var mark) && mark.Revision == revision ? mark.Writer : EntryWriter.Unmarked;
        }
    }

    public void AddUnverified(UnverifiedWrite write)
    {
        lock (_gate)
        {
            _unverified.Add(write);
            if (_unverified.Count > MaxRemembered)
            {
                _verifiedFrom = _unverified.Max(static one => one.Revision);
                _unverified.Clear();
            }
        }
    }

    public void MarkVerified(UnverifiedWrite[] writes)
    {
        lock (_gate)
        {
            _unverified.ExceptWith(writes);
        }
    }

    /// <summary>Returns the latest revision up to a settled one without an unverified write.</summary>
    public long Verified(long settled) => Locked(() => _unverified.Select(static one => one.Revision - 1).Append(settled).Min());

    /// <summary>Returns the entries in a range that are suspect at a revision; null if that is no longer known.</summary>
    public Bytes[]? SuspectsAt(long revision, KeyRange range)
    {
        lock (_gate)
        {
            return revision < _forgotten ? null : _suspects.Count == 0 ? [] :
            [
                .. _suspects
                    .Where(one => one.Revision <= revision && revision < one.RepairedAt && range.Key <= one.Entry && one.Entry < range.End)
                    .Select(static one => one.Entry)
                    .Distinct(),
            ];
        }
    }

    /// <summary>Returns the suspects that need a repair, and drops those that have had theirs for a while.</summary>
    public List<Suspect> TakePending()
    {
        lock (_gate)
        {
            var old = _suspects.Where(one => !one.IsPending && time.GetElapsedTime(one.RepairTime) > KeepTime).ToHashSet();
            _forgotten = old.Select(static one => one.RepairedAt).Append(_forgotten).Max();
            _suspects.RemoveAll(old.Contains);
            return _suspects.FindAll(static one => one.IsPending);
        }
    }

    public void MarkRepaired(IEnumerable<Suspect> suspects, long revision)
    {
        lock (_gate)
        {
            foreach (var suspect in suspects)
            {
                (suspect.RepairedAt, suspect.RepairTime) = (revision, time.GetTimestamp());
            }
        }
    }

    /// <summary>Returns the latest revision whose changes the entries reflect, if the follower has come to the given one.</summary>
    public long Settled(long followed) => Locked(() => _suspects.Where(static one => one.IsPending).Select(static one => one.Revision - 1)
        .Concat(_rejected.Values.Select(static one => one.Revision - 1))
        .Append(followed)
        .Min());

    private T Locked<T>(Func<T> read)
    {
        lock (_gate)
        {
            return read();
        }
    }

    internal sealed class Suspect(Bytes entry, long revision)
    {
        public Bytes Entry => entry;

        public long Revision => revision;

        public long RepairedAt { get; set; } = long.MaxValue;

        public long RepairTime { get; set; }

        public bool IsPending => RepairedAt == long.MaxValue;
    }
}

/// <summary>Who has changed the entries in one txn.</summary>
internal enum EntryWriter
{
    /// <summary>A clear, a repair, or another program.</summary>
    Unmarked,
    ThisBuild,
    OtherBuild,
}

/// <param name="State">The key of a state that another build has written.</param>
/// <param name="Value">The encoded value of an entry that it has put or deleted; null for the write of the state itself.</param>
/// <param name="Revision">The revision of the write.</param>
internal readonly record struct UnverifiedWrite(Bytes State, string? Value, long Revision);
