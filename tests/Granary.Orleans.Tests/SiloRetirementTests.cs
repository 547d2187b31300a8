using Granary.Orleans.Clustering;

namespace Granary.Orleans.Tests;

public sealed class SiloRetirementTests
{
    private static readonly SiloEvidence Silent = new() { ProbeTime = Seconds(15) };
    private static readonly SiloEvidence Stale = Silent with { HasMissedHeartbeats = true };
    private static readonly SiloEvidence Member = Silent with { HasReplica = true };

    private static readonly SiloEvidence Killed =
        Silent with { RejectedFor = Seconds(6), RefusedFor = Seconds(6), IgnoredFor = Seconds(6) };

    private static readonly SiloEvidence Reset = new()
    {
        ProbeTime = Seconds(1),
        HasReplica = true,
        HasMissedHeartbeats = true,
        SilentFor = Seconds(5.5),
        RejectedFor = Seconds(5.5),
        RefusedFor = Seconds(5.5),
        IgnoredFor = Seconds(5.5),
    };

    private static readonly Dictionary<string, (SiloEvidence Evidence, SiloVerdict Verdict)> Cases = new()
    {
        ["nothing is known"] = (new(), SiloVerdict.Unknown),
        ["it has restarted"] = (new() { IsReplaced = true }, SiloVerdict.Gone),
        ["its member was discarded"] = (new() { IsDiscarded = true }, SiloVerdict.Gone),
        ["its row is dead"] = (new() { IsListedAsDead = true }, SiloVerdict.Gone),
        ["it responds, with old heartbeats"] = (Stale with { SharesStore = true, SilentFor = Seconds(60) }, SiloVerdict.SameStore),
        ["it was moved to this store"] = (new() { SharesStore = true, HasStartedElsewhere = true }, SiloVerdict.SameStore),
        ["it reads another store"] = (new() { SharesStore = false }, SiloVerdict.Foreign),
        ["it is silent, and from another store"] = (new() { HasStartedElsewhere = true }, SiloVerdict.Foreign),
        ["it was killed"] = (Killed, SiloVerdict.Gone),
        ["it was killed as the store's leader"] = (Killed with { IgnoredFor = Seconds(4) }, SiloVerdict.Gone),
        ["it was killed, and probes are disabled"] = (Killed with { ProbeTime = null }, SiloVerdict.Unknown),
        ["all signs have lasted for little more than five seconds"] = (Reset, SiloVerdict.Unknown),
        ["it was challenged only just now"] = (Killed with { IgnoredFor = Seconds(1) }, SiloVerdict.Unknown),
        ["its port has accepted a connection meanwhile"] = (Killed with { RefusedFor = Seconds(2) }, SiloVerdict.Unknown),
        ["Orleans has another transport"] = (Killed with { RejectedFor = null }, SiloVerdict.Unknown),
        ["it is frozen, without a replica"] = (Silent with { SilentFor = Seconds(60), IgnoredFor = Seconds(60) }, SiloVerdict.Unknown),
        ["it is briefly frozen, with a replica"] = (Member with { IgnoredFor = Seconds(14) }, SiloVerdict.Unknown),
        ["its machine is lost, with a replica"] = (Member with { IgnoredFor = Seconds(15) }, SiloVerdict.Gone),
        ["old heartbeats, and one failed connection"] = (Stale with { RejectedFor = Seconds(0) }, SiloVerdict.Unknown),
        ["old heartbeats, and only failed connections"] = (Stale with { RejectedFor = Seconds(6) }, SiloVerdict.Gone),
        ["old heartbeats, and brief silence"] = (Stale with { SilentFor = Seconds(14) }, SiloVerdict.Unknown),
        ["old heartbeats, and long silence"] = (Stale with { SilentFor = Seconds(15) }, SiloVerdict.Gone),
    };

    public static TheoryData<string> Situations => [.. Cases.Keys];

    [Theory]
    [MemberData(nameof(Situations))]
    public void Only_a_fact_or_a_lasting_sign_retires_a_silo(string situation) =>
        Assert.Equal(Cases[situation].Verdict, SiloRetirement.Decide(Cases[situation].Evidence));

    private static TimeSpan Seconds(double seconds) => TimeSpan.FromSeconds(seconds);
}
