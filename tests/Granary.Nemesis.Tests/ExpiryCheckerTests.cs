using Granary.Nemesis.Tests.Histories;

namespace Granary.Nemesis.Tests;

/// <summary>A lease of five seconds is abandoned in second 1, and its key is deleted after the write of second 30.</summary>
public sealed class ExpiryCheckerTests
{
    private const int Seconds = 30;

    private static readonly Operation.Renew Renewal = new(7, TimeSpan.FromSeconds(5));

    [Fact]
    public void It_is_late_if_one_leader_has_served_all_the_time() => Assert.True(IsLate(Writes()));

    [Fact]
    public void A_renewal_restarts_it() => Assert.False(IsLate([.. Writes(), At(20, Renewal)]));

    [Fact]
    public void A_new_leader_restarts_it() => Assert.False(IsLate(
        Writes().Select(static call => call with { Answer = call.Answer! with { Term = 1 + (ulong)(call.End.Seconds / 14) } })));

    [Fact]
    public void The_time_without_writes_does_not_count() =>
        Assert.False(IsLate(Writes().Where(static call => call.End.Seconds is < 14 or > 17)));

    [Fact]
    public void It_waits_for_a_full_disk() => Assert.False(IsLate(Writes(), At(OutageKind.DiskFull, 14)));

    [Fact]
    public void Only_the_restart_of_a_single_server_restarts_it()
    {
        Assert.True(IsLate(Writes(), At(OutageKind.Down, 15.5)));
        Assert.False(IsLate(Writes(), At(OutageKind.Down, 15.5), isSingleServer: true));
    }

    private static IEnumerable<Call> Writes() =>
        Enumerable.Range(2, Seconds - 1).Select(static second => At(second, new Operation.Write(["k"], $"{second}")));

    private static Outage At(OutageKind kind, double second) => new("a", kind, TimeSpan.FromSeconds(second), TimeSpan.FromSeconds(second));

    // The revision of each response is its second.
    private static Call At(int second, Operation operation) =>
        new(1, operation, TimeSpan.FromSeconds(second), TimeSpan.FromSeconds(second), new Answer(second, true, []) { Term = 1 });

    private static bool IsLate(IEnumerable<Call> calls, Outage? outage = null, bool isSingleServer = false)
    {
        Call[] abandoning = [At(0, Renewal), At(1, new Operation.Write(["leased"], "v", Renewal.Lease))];
        Change[] log = [new Change(1, "leased", "v", null), new Change(Seconds + 1, "leased", null, "v")];
        var health = new Health(outage is null ? [] : [outage], spareVoters: 0);
        return ExpiryChecker.Violations(new History([.. abandoning, .. calls], log, [], []), health, isSingleServer).Any();
    }
}
