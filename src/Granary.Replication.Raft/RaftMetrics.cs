using System.Diagnostics.Metrics;
using System.Globalization;
using Granary.Replication.Commits;
using Granary.Replication.Raft.Cluster;

namespace Granary.Replication.Raft;

/// <summary>The metrics of the Raft engine.</summary>
public static class RaftMetrics
{
    public const string MeterName = "Granary.Raft";

    internal static void Observe(RaftMember member, IMeterFactory meters)
    {
        member.Log.ReportTo(new CommitLogMetrics(meters));
        var meter = meters.Create(MeterName);
        meter.CreateObservableGauge("granary.raft.voters", () => member.Log.Voters.Ids.Count, description: "Members that vote, including witnesses.");
        meter.CreateObservableGauge(
            "granary.raft.silos", () => member.View.Known.Silos.Count(static silo => silo.Status == (int)SiloStatus.Active), description: "Active silos in Orleans' membership table.");
        meter.CreateObservableGauge("granary.raft.log.bytes", () => member.Log.SizeBytes, description: "Size of the Raft entries that this member keeps in memory.");
        meter.CreateObservableGauge(
            "granary_raft_retained_log_bytes",
            () => member.Log.Retained?.SizeBytes ?? 0,
            description: "Size of the Raft entries that this member keeps on disk for a lagging one.");
        meter.CreateObservableGauge(
            "granary.raft.active_voters",
            () => member.RaftLeader.Won is { } won ? member.Log.Voters.Ids.Count(id => id == member.Id || won.Term.IsActive(id)) : 0,
            description: "On the leader: voters that have responded within the election timeout, including itself. Otherwise 0.");
        meter.CreateObservableGauge(
            "granary_raft_member_lag",
            () => OfOthers(member, (won, id) => Math.Max(0, member.Log.CommitIndex - won.Term.MatchOf(id))),
            description: "On the leader: committed Raft entries that another member has not acknowledged in this term.");
        meter.CreateObservableGauge(
            "granary_raft_witness_log_bytes",
            () => member.Witnesses.Current.Select(static report => Of(report.Member, report.Log.Bytes)),
            description: "Size of the log of each witness that responds.");
        meter.CreateObservableGauge(
            "granary_raft_witness_log_limit_bytes",
            () => member.Witnesses.Current.Select(static report => Of(report.Member, report.Log.LimitBytes)),
            description: "Size of a witness's log at which the cluster rejects writes.");
    }

    private static Measurement<long> Of(ulong member, long value) =>
        new(value, new KeyValuePair<string, object?>("member", member.ToString("x", CultureInfo.InvariantCulture)));

    private static IEnumerable<Measurement<long>> OfOthers(RaftMember member, Func<WonTerm, ulong, long> value) =>
        member.RaftLeader.Won is not { } won ? [] :
        from row in member.View.Known.Members
        where row.Id != member.Id
        select Of(row.Id, value(won, row.Id));
}
