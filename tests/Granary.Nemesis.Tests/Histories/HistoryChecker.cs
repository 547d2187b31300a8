using System.Runtime.CompilerServices;

namespace Granary.Nemesis.Tests.Histories;

/// <summary>
/// Finds violations of the API's guarantees in a history. The log fixes the order of the writes, so every other response has exactly one
/// correct value, and no search for a linearization is needed. For a call without a response, both outcomes are allowed.
/// </summary>
internal sealed class HistoryChecker
{
    private readonly History _history;
    private readonly Timeline _timeline;
    private readonly List<string> _violations = [];
    private readonly Dictionary<string, Call> _writes = [];

    // A lock's waiters and its holder each have a key without a value.
    private readonly HashSet<string> _lockKeys;

    private HistoryChecker(History history)
    {
        _history = history;
        _timeline = new Timeline(history.Log);
        _lockKeys = [.. history.Calls.Select(static call => call.Operation).OfType<Operation.Lock>().Select(static wanted => wanted.Key)];
    }

    private IEnumerable<Call> Responded => _history.Calls.Where(static call => call.Answer is not null);

    /// <summary>Returns a description of every violation; empty if there is none.</summary>
    public static IReadOnlyList<string> Violations(History history)
    {
        var checker = new HistoryChecker(history);
        checker.CheckLog();
        checker.CheckWrites();
        checker.CheckPreviousValues();
        checker.CheckDeletions();
        checker.CheckReads();
        checker.CheckCompactions();
        checker.CheckLocks();
        checker.CheckUsers();
        checker.CheckRealTime();
        checker.CheckWatchers();
        checker.CheckFinal();
        return [.. checker._violations, .. LeaseChecker.Violations(history, checker._timeline)];
    }

    private void CheckLog()
    {
        var revision = 1L;
        Dictionary<string, string> state = [];
        foreach (var change in _history.Log)
        {
            Require(change.Revision == revision || change.Revision == revision + 1, $"the log goes from revision {revision} to {change.Revision}");
            revision = change.Revision;
            Require(state.GetValueOrDefault(change.Key) == change.Previous, $"{change} has another value before it: {state.GetValueOrDefault(change.Key) ?? "none"}");
            if (change.Value is null)
            {
                state.Remove(change.Key);
            }
            else
            {
                state[change.Key] = change.Value;
            }
        }
    }

    private void CheckWrites()
    {
        foreach (var call in _history.Calls.Where(static call => call.Operation is Operation.Write))
        {
            var write = (Operation.Write)call.Operation;
            _writes.Add(write.Value, call);
            var changes = _timeline.WritesOf(write.Value);
            Require(changes.Count == 0 || !IsRejected(call), $"a rejected write took effect: {call}");
            if (call.Answer is { HasSucceeded: false } refused)
            {
                Require(changes.Count == 0, $"a write whose condition failed was done: {call}");
                Require(_timeline.ModRevision(write.Keys[0], refused.Revision) != write.IfModRevision, $"a condition that held has failed: {call}");
                continue;
            }

            if (call.Answer is not null)
            {
                Require(changes.Count > 0, $"an acknowledged write is lost: {call}");
                Require(changes.All(change => change.Revision == call.Answer.Revision), $"a write is not at its revision: {call}");
                Require(
                    !write.ReadsVersion || call.Answer.Version == _timeline.Version(write.Keys[0], call.Answer.Revision),
                    $"a write has read a wrong version of its key: {call}");
            }

            if (changes.Count > 0)
            {
                var revision = changes[0].Revision;
                Require(
                    changes.All(change => change.Revision == revision) && _timeline.At(revision).Select(static change => change.Key).Order().SequenceEqual(write.Keys.Order()),
                    $"a write is in parts, more than once, or with others at one revision: {call}");
                Require(
                    write.IfModRevision is null || _timeline.ModRevision(write.Keys[0], revision - 1) == write.IfModRevision,
                    $"a write was done whose condition did not hold: {call}");
            }
        }

        foreach (var change in _history.Log)
        {
            Require(change.Value is null || _writes.ContainsKey(change.Value) || (change.Value.Length == 0 && _lockKeys.Contains(change.Key)), $"nobody has written {change}");
        }
    }

    /// <summary>A response has the state just before its write, also if it was rebuilt after a leader change.</summary>
    private void CheckPreviousValues()
    {
        foreach (var call in _history.Calls.Where(static call => call.Answer is { HasSucceeded: true, Previous: not null }))
        {
            var revision = call.Answer!.Revision;
            var expected = _timeline.At(revision).SelectMany(change => _timeline.Pairs(revision - 1, change.Key));
            Require(expected.SequenceEqual(call.Answer.Previous!), $"wrong previous key-values in the response: {call}");
        }
    }

    private void CheckDeletions()
    {
        var deletions = _history.Calls.Where(static call => call.Operation is Operation.Delete).ToList();
        HashSet<long> acknowledged = [];
        foreach (var call in deletions.Where(static call => call.Answer is not null))
        {
            var (delete, revision) = ((Operation.Delete)call.Operation, call.Answer!.Revision);
            Require(_timeline.Pairs(revision, delete.Key, delete.End).Count == 0, $"a key remains after its deletion: {call}");
            Require(
                !call.Answer.HasSucceeded || (IsEffectOf(delete, revision) && acknowledged.Add(revision)),
                $"an acknowledged deletion is lost, or not the only one at its revision: {call}");
        }

        // A deletion has no value that identifies it. So a failed one can account for one revision: of its own keys, and after its start.
        var known = new HighestUntil(Responded.Select(static call => (call.End, call.Answer!.Revision)));
        var failed = deletions.Where(static call => call.Answer is null && !IsRejected(call))
            .OrderBy(static call => ((Operation.Delete)call.Operation).End is not null).ToList();
        var unexplained = _history.Log.Where(change => change.Value is null && !acknowledged.Contains(change.Revision))
            .Where(change => !_lockKeys.Contains(change.Key))
            .Where(change => _writes.GetValueOrDefault(change.Previous ?? "")?.Operation.UsedLease is null or 0);
        foreach (var change in unexplained.DistinctBy(static change => change.Revision))
        {
            var revision = change.Revision;
            var cause = failed.Find(call => known.At(call.Start) < revision && IsEffectOf((Operation.Delete)call.Operation, revision));
            Require(cause is not null && failed.Remove(cause), $"no call has deleted {change}");
        }
    }

    private bool IsEffectOf(Operation.Delete delete, long revision) =>
        _timeline.At(revision) is { Count: > 0 } changes && changes.All(change => change.Value is null && delete.Covers(change.Key))
        && _timeline.Pairs(revision, delete.Key, delete.End).Count == 0;

    private void CheckReads()
    {
        foreach (var call in _history.Calls.Where(static call => call is { Operation: Operation.Read, Answer.HasSucceeded: true }))
        {
            var read = (Operation.Read)call.Operation;
            Require(call.Answer!.Revision <= _timeline.Last, $"a revision that never was: {call}");
            var expected = _timeline.Pairs(read.Revision ?? call.Answer.Revision, read.Key, read.End);
            Require(expected.SequenceEqual(call.Answer.Pairs), $"not the state at its revision, which is {string.Join(", ", expected)}: {call}");
        }
    }

    /// <summary>A compaction removes the history before its revision, and nothing else.</summary>
    private void CheckCompactions()
    {
        var compactions = _history.Calls.Where(static call => call.Operation is Operation.Compact).ToList();
        var begun = new HighestUntil(compactions.Select(static call => (call.Start, ((Operation.Compact)call.Operation).Revision)));
        var done = new HighestUntil(compactions.Where(static call => call.Answer is { HasSucceeded: true }).Select(static call => (call.End, ((Operation.Compact)call.Operation).Revision)));
        foreach (var call in _history.Calls.Where(static call => call is { Operation: Operation.Read { Revision: not null }, Answer: not null }))
        {
            var revision = ((Operation.Read)call.Operation).Revision!.Value;
            Require(
                call.Answer!.HasSucceeded
                    ? revision >= done.At(call.Start)
                    : revision < begun.At(call.End) || MayHaveAged(revision + 1, call),
                $"compacted, or not, against what was asked for: {call}");
        }

        foreach (var call in compactions.Where(static call => call.Answer is not null))
        {
            var revision = ((Operation.Compact)call.Operation).Revision;
            Require(
                call.Answer!.HasSucceeded
                    ? revision > done.At(call.Start)
                    : MayHaveAged(revision, call) || compactions.Any(other => !ReferenceEquals(other, call)
                        && other.Start < call.End && ((Operation.Compact)other.Operation).Revision >= revision),
                $"compacted twice, or refused as if it were: {call}");
        }

        // Auto-compaction may have reached a revision, unless a later write shows that it did not exist one retention period earlier.
        bool MayHaveAged(long revision, Call call) => _history.Retention is { } retention && !Responded.Any(
            other => other is { Operation: Operation.Write, Answer.HasSucceeded: true }
                && other.Answer.Revision <= revision && other.Start > call.End - retention);
    }

    /// <summary>A lock has at most one holder, from the response until the lock is released or its lease may have expired.</summary>
    private void CheckLocks()
    {
        var unlocked = _history.Calls.Where(static call => call.Operation is Operation.Unlock)
            .ToLookup(static call => ((Operation.Unlock)call.Operation).Held.Key, static call => call.Start);
        var revoked = _history.Calls.Where(static call => call.Operation is Operation.Revoke)
            .ToLookup(static call => call.Operation.UsedLease, static call => call.Start);
        var proved = _history.Calls.Where(static call => call is { Operation: Operation.Renew, Answer.HasSucceeded: true })
            .ToLookup(static call => ((Operation.Renew)call.Operation).Lease, static call => (Proved: call.Start, Until: call.Start + ((Operation.Renew)call.Operation).Ttl));
        foreach (var name in _history.Calls.Where(static call => call is { Operation: Operation.Lock, Answer: not null }).GroupBy(static call => ((Operation.Lock)call.Operation).Name))
        {
            Call? before = null;
            var held = TimeSpan.Zero;
            foreach (var call in name.OrderBy(static call => call.End))
            {
                var taken = (Operation.Lock)call.Operation;
                var contenders = _timeline.Pairs(call.Answer!.Revision, $"{taken.Name}/", $"{taken.Name}0");
                Require(
                    contenders.MinBy(static one => one.ModRevision)?.Key == taken.Key,
                    $"a lock was given to who was not the first: {call}");
                Require(call.End >= held, $"a lock has two holders: {call}; the other, until {held}: {before}");
                var end = unlocked[taken.Key].Where(start => start >= call.End).Concat(revoked[taken.Lease])
                    .DefaultIfEmpty(TimeSpan.MaxValue).Min();
                var until = proved[taken.Lease].Select(static renewal => renewal.Until).DefaultIfEmpty(TimeSpan.Zero).Max();
                (before, held) = (call, end < until ? end : until);
            }
        }
    }

    /// <summary>Requests succeed after a permission is granted, and are denied after it is revoked.</summary>
    private void CheckUsers()
    {
        var permits = new Permits(_history.Calls);
        foreach (var call in _history.Calls)
        {
            var isDone = call.Answer?.HasSucceeded ?? (call.Operation is Operation.Write write && _timeline.WritesOf(write.Value).Count > 0 ? true : null);
            if (call.Operation.RestrictedUser is { } user && isDone is { } isPermitted)
            {
                Require(permits.MayHaveBeen(user, isPermitted, call.Start, call.End), $"permitted, or not, against what an administrator has said: {call}");
            }
        }
    }

    /// <summary>A call that started after another one finished is not ordered before it.</summary>
    private void CheckRealTime()
    {
        List<(Call Call, long Revision, bool IsEffective)> placed = [];
        foreach (var call in _history.Calls)
        {
            var isEffective = call is { Operation: Operation.Write or Operation.Delete }
                and { Answer: null or { HasSucceeded: true } };
            var revision = call.Answer?.Revision ?? (call.Operation is Operation.Write write ? _timeline.RevisionOf(write.Value) : null);
            var hasNoHeader = call is { Operation: Operation.Read or Operation.Compact or Operation.Write { User: not null }, Answer.HasSucceeded: false };
            if (revision is { } known && !hasNoHeader && call.Operation is not (Operation.Renew or Operation.Read { IsSerializable: true }))
            {
                placed.Add((call, known, isEffective));
            }
        }

        var ended = placed.Where(static place => place.Call.Answer is not null).OrderBy(static place => place.Call.End).ToList();
        var next = 0;
        Call? highest = null;
        foreach (var (call, revision, isEffective) in placed.OrderBy(static place => place.Call.Start))
        {
            for (; next < ended.Count && ended[next].Call.End < call.Start; next++)
            {
                highest = highest is null || ended[next].Revision > highest.Answer!.Revision ? ended[next].Call : highest;
            }

            Require(
                highest is null || revision > highest.Answer!.Revision || (revision == highest.Answer.Revision && !isEffective),
                $"it is at revision {revision}, though it began after another had ended at {highest?.Answer?.Revision}: {call}; the other: {highest}");
        }
    }

    private void CheckWatchers()
    {
        var compacted = _history.Calls.Select(static call => call.Operation).OfType<Operation.Compact>()
            .Select(static one => one.Revision).ToHashSet();
        foreach (var watcher in _history.Watchers.Where(static watcher => watcher.Responses.Count > 0))
        {
            var received = watcher.Responses.SelectMany(static response => response).ToList();
            var expected = (watcher.Key is null ? _history.Log : _timeline.Of(watcher.Key))
                .Where(change => change.Revision >= watcher.Start && change.Revision <= received[^1].Revision).ToList();
            var equal = expected.Zip(received).TakeWhile(pair => IsSame(pair.First, pair.Second, watcher)).Count();
            Require(
                equal == expected.Count && equal == received.Count,
                $"{watcher.Name} received {received.ElementAtOrDefault(equal)} where the log has {expected.ElementAtOrDefault(equal)}");
            foreach (var (first, second) in watcher.Responses.Zip(watcher.Responses.Skip(1)))
            {
                var revision = second[0].Revision;
                Require(first[^1].Revision < revision, $"{watcher.Name} received revision {revision} in parts, or again");
            }
        }

        // An event at the compacted revision has no previous value.
        bool IsSame(Change logged, Change received, Watcher watcher) => received == logged || (received == logged with { Previous = null }
            && (watcher.Key is not null || _history.Retention is not null || compacted.Contains(logged.Revision)));
    }

    private void CheckFinal() => Require(_timeline.Pairs(long.MaxValue).SequenceEqual(_history.Final), $"the pairs at the end are not what the log comes to");

    private static bool IsRejected(Call call) => call.Failure?.Kind is FailureKind.Expired or FailureKind.NoSpace;

    private void Require(bool holds, [InterpolatedStringHandlerArgument(nameof(holds))] Violation violation)
    {
        if (!holds)
        {
            _violations.Add(violation.ToString());
        }
    }
}
