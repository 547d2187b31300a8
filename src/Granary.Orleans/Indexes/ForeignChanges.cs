using Granary.Client;

namespace Granary.Orleans.Indexes;

/// <summary>What a silo has seen of the writes that did not maintain one index. It is thread-safe.</summary>
/// <remarks>
/// Such a write makes the entries of the values that it adds or removes <em>suspect</em>. A suspect entry may be missing or outdated from
/// that write's revision until the one at which it is repaired. All other entries are exact.
/// </remarks>
internal sealed class ForeignChanges(TimeProvider time)
{
    // Longer than most reads take. One that is slower is repeated.
    private static readonly TimeSpan KeepTime = TimeSpan.FromMilliseconds(500);

    private readonly Lock _gate = new();
    private readonly List<Suspect> _suspects = [];
    private readonly Dictionary<Bytes, (long Revision, string Reason)> _rejected = [];
    private bool _needsCheck;
    private long _from = long.MaxValue;

    // Reads before this revision may have needed what has been removed.
    private long _forgotten;

    /// <summary>All foreign writes after this revision are known, as far as the follower has come.</summary>
    public long From => Interlocked.Read(ref _from);

    public int PendingCount => Locked(() => _suspects.Count(static suspect => suspect.IsPending));

    public bool HasRejected => Locked(() => _rejected.Count > 0);

    /// <summary>Why the index cannot take a state that a foreign writer has stored; null if there is no such state.</summary>
    public string? Rejection => Locked(() => _rejected.Count > 0 ? _rejected.First().Value.Reason : null);

    /// <summary>Why this silo's last attempt to complete or repair the index has failed; null if it has not.</summary>
    public string? Failure { get; set; }

    /// <summary>Reports that the index's record may have been dropped or distrusted.</summary>
    public void RequestCheck() => Volatile.Write(ref _needsCheck, true);

    /// <summary>Whether a check has been requested since the last call.</summary>
    public bool TakeCheck() => Interlocked.Exchange(ref _needsCheck, false);

    /// <summary>Forgets everything, because the follower starts again after a revision.</summary>
    public void Restart(long revision)
    {
        lock (_gate)
        {
            _suspects.Clear();
            _rejected.Clear();
            (_from, _forgotten, _needsCheck) = (revision, revision, true);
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

    /// <summary>Records any write of a state, with the reason if the index cannot take it.</summary>
    public void SetRejection(Bytes state, long revision, string? reason)
    {
        lock (_gate)
        {
            if (reason is not null)
            {
                _rejected[state] = (_rejected.TryGetValue(state, out var earlier) ? earlier.Revision : revision, reason);
            }
            else if (_rejected.Remove(state))
            {
                _forgotten = Math.Max(_forgotten, revision);
            }
        }
    }

    public bool IsRejected(Bytes state) => Locked(() => _rejected.ContainsKey(state));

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
