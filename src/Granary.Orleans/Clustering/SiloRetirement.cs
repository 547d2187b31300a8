using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Decides whether a silo is declared dead without Orleans' probes, and without the message that Orleans would send it.</summary>
/// <remarks>
/// <para>
/// A silo that is declared dead exits, and its grains lose their unsaved state. So only facts retire a silo immediately, such as a
/// successor. Any sign of an exit must last for the <see cref="Grace"/>, because a firewall or a restarting proxy produces the same signs.
/// </para>
/// <para>
/// A refused connection alone proves nothing, because a firewall at this silo may refuse it. An ignored challenge alone proves nothing
/// before Orleans' probes would, because the silo may be frozen. But the kernel accepts connections for a frozen process, and a firewall
/// between silos does not hide the store.
/// </para>
/// </remarks>
internal static class SiloRetirement
{
    /// <summary>A live silo survives five seconds of connection resets, and the grains of a killed one continue within eight.</summary>
    public static readonly TimeSpan Grace = TimeSpan.FromSeconds(6);

    // Shorter than the grace, because the challenge waits for an election if the killed process was the store's leader.
    private static readonly TimeSpan ResponseTime = TimeSpan.FromSeconds(3);

    public static SiloVerdict Decide(SiloEvidence evidence) => evidence switch
    {
        { IsReplaced: true } or { IsDiscarded: true } or { IsListedAsDead: true } => SiloVerdict.Gone,
        { SharesStore: true } => SiloVerdict.SameStore,
        { SharesStore: false } or { HasStartedElsewhere: true } => SiloVerdict.Foreign,
        { ProbeTime: { } probeTime } when HasExited(evidence) || IsLost(evidence, probeTime) => SiloVerdict.Gone,
        _ => SiloVerdict.Unknown,
    };

    /// <summary>Marks a silo's row as dead if the evidence shows that the silo is gone or foreign, and it has a row.</summary>
    public static async Task Retire(
        this IMembershipTable table, SiloAddress silo, SiloEvidence evidence, SiloAddress by, CancellationToken cancellationToken)
    {
        if (Decide(evidence) is not (SiloVerdict.Gone or SiloVerdict.Foreign))
        {
            return;
        }

        while (await table.ReadRowAsync(silo, cancellationToken) is { Members: [({ Status: not SiloStatus.Dead }, _)] } read)
        {
            var (row, etag) = read.Members[0];
            row.Status = SiloStatus.Dead;
            row.AddSuspector(by, DateTime.UtcNow);
            await table.UpdateRowAsync(row, etag, read.Version.Next(), cancellationToken);
        }
    }

    // Orleans must fail to connect too, because the application may have given it another transport than TCP.
    private static bool HasExited(SiloEvidence evidence) =>
        evidence.RejectedFor is not null && evidence.RefusedFor >= Grace && evidence.IgnoredFor >= ResponseTime;

    // The heartbeats of a live silo are old too, after an outage of the store or with a wrong clock.
    private static bool IsLost(SiloEvidence evidence, TimeSpan probeTime)
    {
        var timeout = probeTime > Grace ? probeTime : Grace;
        var isUnreachable = evidence.RejectedFor >= Grace || evidence.SilentFor >= timeout;
        return (evidence.HasMissedHeartbeats && isUnreachable) || (evidence.HasReplica && evidence.IgnoredFor >= timeout);
    }
}
