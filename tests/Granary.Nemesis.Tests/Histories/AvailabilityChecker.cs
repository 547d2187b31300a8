using Grpc.Core;

namespace Granary.Nemesis.Tests.Histories;

/// <summary>
/// Finds the calls and watches that failed or hung although their member was healthy. The loss of a leader alone justifies no error.
/// </summary>
/// <param name="hasExceededQuota">Whether the model's data and history were ever larger than the quota.</param>
internal sealed class AvailabilityChecker(History history, Health health, bool hasExceededQuota = false)
{
    // A member's timers are not exact.
    private static readonly TimeSpan RequestTimeout = Bounds.RequestTimeout - TimeSpan.FromSeconds(0.1);

    // A member refuses a call that requires a leader only after three election timeouts without one.
    private static readonly TimeSpan WithoutLeader = TimeSpan.FromSeconds(2);

    // The request timeout does not count this time.
    private static readonly TimeSpan LeaderTimeForLongWork = TimeSpan.FromSeconds(7);

    private readonly List<Call> _writes =
        [.. history.Calls.Where(static call => call is { Operation: Operation.Write, Answer.HasSucceeded: true })];

    /// <summary>The voter whose own quota is too small. It rejects writes until it has heard from a voter with a larger one.</summary>
    public string? SmallQuotaVoter { get; init; }

    /// <summary>The bound for the watchers of all keys. They need longer if they have to receive a huge revision first.</summary>
    public TimeSpan DeliveryOfAllKeys { get; init; } = Bounds.Delivery;

    public IEnumerable<string> Violations()
    {
        var calls = history.Calls.OrderBy(static call => call.Start).ToList();
        var failed = calls.Where(call => call.Failure is { } failure && !IsJustified(call, failure))
            .Select(static call => $"a call failed at a healthy member: {call.Operation} from {call.Start}: {call.Failure}");
        var late = calls.Where(IsLate)
            .Select(static call => $"a call took too long: {call.Operation} at {call.Member} from {call.Start} to {call.Finished}");
        var closed = history.Watchers.Where(watcher => watcher.Failure is { } failure && !IsJustified(watcher, failure))
            .Select(static watcher => $"a watch closed at a healthy member: {watcher.Name}: {watcher.Failure}");
        return failed.Concat(late).Concat(closed).Concat(Stalls());
    }

    /// <summary>The longest time from a write's response to its event at a client that reads, also during faults.</summary>
    public TimeSpan LongestDelivery()
    {
        var acknowledged = _writes.ToLookup(static call => call.Answer!.Revision, static call => call.End);
        var delays =
            from watcher in history.Watchers.Where(static watcher => !watcher.IsSlow)
            from response in watcher.Responses.Zip(watcher.Arrivals)
            from time in acknowledged[response.First[0].Revision]
            select response.Second - (time > watcher.Opened ? time : watcher.Opened);
        return delays.DefaultIfEmpty().Max();
    }

    private bool IsLate(Call call) => call.Finished - call.Start > Bounds.Call
        && call.Finished - call.Start - health.PausedTime(call.Member, call.Start, call.Finished) > LimitOf(call)
        && !(IsLongWork(call) && health.WasAnyDiskSlow(call.Start, call.Finished));

    // Long work can use almost its whole timeout before it reaches the leader.
    private TimeSpan LimitOf(Call call)
    {
        var mayHaveArrivedLate = call.Failure is null && health.MayHaveWaited(call.Member, call.Start, call.Finished);
        return IsLongWork(call) && mayHaveArrivedLate ? Bounds.Call + LeaderTimeForLongWork : Bounds.Call;
    }

    // The server's clock stops while a live leader works on these, and the load's are so small that only a disk delays them for long.
    private static bool IsLongWork(Call call) => call.Operation is Operation.Revoke or Operation.Delete { End: not null };

    private bool IsJustified(Call call, Failure failure) => failure.Kind switch
    {
        FailureKind.Forbidden => false,
        FailureKind.Expired => true,
        _ when health.Was(failure.Member, OutageKind.Down, call.Start, failure.Time) => true,
        FailureKind.Unavailable => health.Was(failure.Member, OutageKind.Disconnected, call.Start, failure.Time),
        FailureKind.NoLeader => MayHaveLackedLeader(failure),
        FailureKind.NoSpace => call.Operation is not Operation.Read && MayHaveLackedSpace(call, failure),

        // A lock also waits for its holder.
        FailureKind.Timeout when call.Operation is Operation.Lock && failure.Code == StatusCode.DeadlineExceeded => true,

        // The member fails the writes before it starts to time a snapshot's load.
        FailureKind.Timeout when call.Operation is not Operation.Read
            && health.Was(failure.Member, OutageKind.Snapshot, call.Start, failure.Time + Health.Recovery) => true,
        FailureKind.Timeout when failure.Time - call.Start >= RequestTimeout =>
            health.MayHaveWaited(failure.Member, failure.Time, failure.Time),
        _ => false,
    };

    private bool IsJustified(Watcher watcher, Failure failure) => failure.Kind switch
    {
        FailureKind.Expired => true,

        // A slow reader notices the end of its stream late.
        _ when health.Was(failure.Member, OutageKind.Down, watcher.Opened, failure.Time) => true,
        FailureKind.Unavailable =>
            health.Was(failure.Member, OutageKind.Disconnected, watcher.IsSlow ? watcher.Opened : failure.Time, failure.Time),
        FailureKind.NoLeader => MayHaveLackedLeader(failure)
            || (watcher.IsSlow && health.MayHaveWaited(failure.Member, watcher.Opened, failure.Time)),

        // A member that does not know a token asks the leader.
        FailureKind.Timeout => watcher.Responses.Count == 0 && health.MayHaveWaited(failure.Member, failure.Time, failure.Time),
        _ => false,
    };

    private bool MayHaveLackedSpace(Call call, Failure failure) => hasExceededQuota
        || health.WasAnyDiskFull(call.Start, failure.Time)
        || (failure.Member == SmallQuotaVoter && health.WasAny(OutageKind.Down, call.Start - Health.Recovery, failure.Time));

    // An election can take several rounds, so a member that has really served no write is excused too.
    private bool MayHaveLackedLeader(Failure failure) => health.MayHaveWaited(failure.Member, failure.Time, failure.Time)
        || !_writes.Exists(call => call.Member == failure.Member && call.Start > failure.Time - WithoutLeader && call.End < failure.Time);

    private IEnumerable<string> Stalls()
    {
        foreach (var watchers in history.Watchers.Where(static watcher => !watcher.IsSlow).GroupBy(static watcher => watcher.Key))
        {
            var acknowledged = new HighestUntil(_writes
                .Where(call => watchers.Key is null || ((Operation.Write)call.Operation).Keys.Contains(watchers.Key))
                .Select(static call => (call.End, call.Answer!.Revision)));
            foreach (var watcher in watchers)
            {
                if (FirstStall(watcher, acknowledged) is { } time)
                {
                    var revision = acknowledged.At(time - DeliveryTo(watcher));
                    yield return $"a watch stalled at a healthy member: {watcher.Name} lacks revision {revision} at {time}";
                }
            }
        }
    }

    private TimeSpan DeliveryTo(Watcher watcher) => watcher.Key is null ? DeliveryOfAllKeys : Bounds.Delivery;

    // Checks just before each response arrives, and before the stream closes.
    private TimeSpan? FirstStall(Watcher watcher, HighestUntil acknowledged)
    {
        foreach (var (index, time) in watcher.Arrivals.Append(watcher.Closed).Index())
        {
            var received = index == 0 ? watcher.Start - 1 : watcher.Responses[index - 1][^1].Revision;
            var due = time - DeliveryTo(watcher);
            if (due >= watcher.Opened && acknowledged.At(due) > received && !health.MayHaveWaited(watcher.Member, due, time)
                && !health.Was(watcher.Member, OutageKind.Down, due, time))
            {
                return time;
            }
        }

        return null;
    }
}
