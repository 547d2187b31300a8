namespace Granary.Nemesis.Tests.Histories;

/// <summary>Finds the leases that ended before their time, were renewed after their end, or kept a key after their revocation.</summary>
internal sealed class LeaseChecker(History history, Timeline timeline)
{
    // The calls that got a response, in the order of their ends.
    private readonly List<Call> _responded =
        [.. history.Calls.Where(static call => call.Answer is not null).OrderBy(static call => call.End)];

    public static IEnumerable<string> Violations(History history, Timeline timeline)
    {
        var checker = new LeaseChecker(history, timeline);
        return history.Calls.GroupBy(static call => call.Operation.UsedLease).Where(static calls => calls.Key != 0)
            .SelectMany(checker.Check);
    }

    private static bool HasFoundNoLease(Call call) =>
        call is { Operation: Operation.Renew, Answer.HasSucceeded: false } or { Failure.IsOfLease: true };

    private static TimeSpan DeadlineOf(Call renewal) => renewal.Start + ((Operation.Renew)renewal.Operation).Ttl;

    // The calls are all that use one lease.
    private IEnumerable<string> Check(IEnumerable<Call> calls)
    {
        var renewals = calls.Where(static call => call is { Operation: Operation.Renew, Answer.HasSucceeded: true }).ToList();
        var revocations = calls.Where(static call => call.Operation is Operation.Revoke).ToList();
        foreach (var call in calls.Where(HasFoundNoLease))
        {
            var mayBeRevoked = revocations.Exists(revocation => !ReferenceEquals(revocation, call) && revocation.Start < call.Finished);
            if (!mayBeRevoked && renewals.Find(renewal => renewal.End < call.Start && DeadlineOf(renewal) > call.Finished) is { } granted)
            {
                yield return $"a granted lease does not exist: {call}; it was granted or renewed by {granted}";
            }
        }

        // For each write with the lease, the revision at which its first key was deleted.
        var deletions = calls.Select(static call => call.Operation).OfType<Operation.Write>()
            .SelectMany(write => timeline.WritesOf(write.Value).Take(1))
            .Select(change => timeline.NextDeletion(change.Key, change.Revision)).ToList();
        foreach (var revocation in revocations.Where(call => call.Answer is not null && deletions.Exists(at => at > call.Answer.Revision)))
        {
            yield return $"a key has outlived the revocation of its lease: {revocation}";
        }

        // The earliest time at which the lease is known to have ended.
        var first = deletions.DefaultIfEmpty(long.MaxValue).Min();
        if (first > timeline.Last || _responded.Find(call => call.Answer!.Revision >= first)?.End is not { } ended)
        {
            yield break;
        }

        foreach (var renewal in renewals)
        {
            if (renewal.Start > ended)
            {
                yield return $"a lease was renewed that had ended: {renewal}";
            }
            else if (DeadlineOf(renewal) > ended && !revocations.Exists(revocation => revocation.Start < ended))
            {
                yield return $"a lease ended at {ended}, before its time: {renewal}";
            }
        }
    }
}
