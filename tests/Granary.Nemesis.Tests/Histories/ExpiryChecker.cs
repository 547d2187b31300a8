namespace Granary.Nemesis.Tests.Histories;

/// <summary>Finds the abandoned leases whose keys remained although one leader served writes for long enough.</summary>
/// <remarks>
/// A new leader restarts every lease, and a leader does not count the time in which it cannot serve. So only a period counts in which
/// writes of one term are acknowledged without a long gap. A write also shows, by its revision, whether a key was still there.
/// </remarks>
internal static class ExpiryChecker
{
    // Longer than a write takes on slow disks.
    private static readonly TimeSpan MaxGap = TimeSpan.FromSeconds(3);

    /// <param name="restartsLeases">Whether any member's restart restarts the leases without a new term, as a single server's does.</param>
    public static IEnumerable<string> Violations(History history, Health health, bool restartsLeases)
    {
        var timeline = new Timeline(history.Log);
        var writes = history.Calls.Where(static call => call is { Operation: Operation.Write, Answer: { HasSucceeded: true, Term: > 0 } })
            .OrderBy(static call => call.End).ToList();
        var periods = Periods(writes, health, restartsLeases);
        var renewals = history.Calls.Where(static call => call.Operation is Operation.Renew).ToLookup(LeaseOf);
        foreach (var call in writes.Where(static call => call.Operation is Operation.Write { Lease: not 0 }).DistinctBy(LeaseOf))
        {
            var abandoned = renewals[LeaseOf(call)].Append(call).Max(static one => one.Finished);
            var ttl = ((Operation.Renew)renewals[LeaseOf(call)].First().Operation).Ttl;
            var deleted = timeline.NextDeletion(((Operation.Write)call.Operation).Keys[0], call.Answer!.Revision);
            foreach (var period in periods)
            {
                var from = period[0].End > abandoned ? period[0].End : abandoned;
                if (period.FindLast(write => write.Answer!.Revision < deleted) is { } last && last.Start - from > ttl + Bounds.Expiry)
                {
                    yield return $"a lease outlived its TTL: one leader served from {from} to {last.Start}, and kept {call.Operation}";
                    break;
                }
            }
        }
    }

    private static long LeaseOf(Call call) => call.Operation.UsedLease;

    private static List<List<Call>> Periods(List<Call> writes, Health health, bool restartsLeases)
    {
        List<List<Call>> periods = [];
        foreach (var write in writes)
        {
            if (periods.Count == 0 || IsInterrupted(periods[^1][^1], write))
            {
                periods.Add([]);
            }

            periods[^1].Add(write);
        }

        return periods;

        // Expiry waits while a disk is too full for deletions.
        bool IsInterrupted(Call before, Call after) => after.Answer!.Term != before.Answer!.Term
            || after.End - before.End > MaxGap
            || health.WasAnyDiskFull(before.End, after.End)
            || (restartsLeases && health.WasAny(OutageKind.Down, before.End, after.End));
    }
}
