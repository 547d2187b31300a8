using Granary.Api.Calls;
using Granary.Api.Routing.Writes;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;

namespace Granary.Api.Routing;

/// <summary>
/// Lists, raises and disarms the alarms of all members. An active alarm applies to every member, regardless of which one raised it. A
/// full disk is also reported as an alarm, for as long as it is full, although that alarm cannot be stored.
/// </summary>
internal sealed class Alarms(Replica replica, ICommitLog log, LeaderWrites writes, GrainRouter router, LocalMember member)
{
    /// <summary>Whether this member rejects writes at the quota without a stored alarm. It is reported as a full disk is.</summary>
    public bool IsAtQuota { get; set; }

    /// <summary>The active alarms, optionally of one kind only.</summary>
    public IEnumerable<AlarmMember> Active(AlarmType kind = AlarmType.None)
    {
        var state = replica.State;
        var hasSpace = log.NoSpaceReason is null && !IsAtQuota;
        AlarmMember[] ofDisk = hasSpace ? [] : [new AlarmMember { MemberID = member.Id, Alarm = AlarmType.Nospace }];
        return state.Alarms.Select(alarm => alarm.Clone()).Union(ofDisk).Where(alarm => kind == AlarmType.None || alarm.Alarm == kind);
    }

    public async Task<AlarmMember> Raise(ulong owner, AlarmType kind, Caller caller, RequestDeadline deadline)
    {
        var alarm = new AlarmMember { MemberID = owner, Alarm = kind };
        await Set(alarm, isUp: true, caller, deadline);
        return alarm;
    }

    /// <summary>Disarms exactly this alarm; returns null if it is not active.</summary>
    public async Task<AlarmMember?> Disarm(ulong owner, AlarmType kind, Caller caller, RequestDeadline deadline)
    {
        var alarm = new AlarmMember { MemberID = owner, Alarm = kind };
        if (!replica.State.Alarms.Contains(alarm))
        {
            return null;
        }

        await Set(alarm, isUp: false, caller, deadline);
        return alarm;
    }

    private Task Set(AlarmMember alarm, bool isUp, Caller caller, RequestDeadline deadline) =>
        writes.WriteRecord(caller, (leader, caller) => router.Keyspace(leader).SetAlarm(alarm, isUp, caller), deadline);
}
