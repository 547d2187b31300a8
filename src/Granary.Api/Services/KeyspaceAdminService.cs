using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Membership;
using Granary.Api.Routing;
using Granary.Api.Routing.Writes;
using Granary.Api.Usage;
using Granary.Grains.KeyRanges.Reads;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Limits;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Replication.Engines;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Scans;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>Granary's own service: key ranges, usage, limits and the revision.</summary>
internal sealed class KeyspaceAdminService(
    Replica replica, Callers callers, ReadBarrier barrier, LeaderWrites writes, GrainRouter router, ClusterLoads loads, IMembers members,
    LocalMember member) : IDisposable
{
    private const int MaxWaitingReports = 64;

    // A report queries every member and occupies a CPU, so they run one at a time.
    private readonly ScanSlots _reports = new(1, MaxWaitingReports);

    public async Task<RangeListResponse> RangeList(RangeListRequest request, CallContext call)
    {
        callers.Admin(call);
        await barrier.Pass(call.Deadline);
        using var paused = call.Deadline.Pause();
        using var slot = await _reports.Take(call.Deadline.Token);
        var load = await loads.Collect(watchedPrefix: null, call.Deadline.Token);
        var coverage = load.ToCoverage(!replica.Sizes.IsComplete);
        var ranges = await ScanThreads.Ranges.Run(() => RangeReport.Build(replica, load.Requests), call.Deadline.Token);
        ranges.ForEach(range => range.Grain = router.GrainOf(new RangeId(range.Id)));
        return new RangeListResponse { Header = member.NewHeader(), Ranges = { ranges }, Coverage = coverage };
    }

    public async Task<RangeSplitResponse> RangeSplit(RangeSplitRequest request, CallContext call)
    {
        await ChangeRanges(request.Key, isSplit: true, call);
        return new RangeSplitResponse { Header = member.NewHeader() };
    }

    public async Task<RangeMergeResponse> RangeMerge(RangeMergeRequest request, CallContext call)
    {
        await ChangeRanges(request.Key, isSplit: false, call);
        return new RangeMergeResponse { Header = member.NewHeader() };
    }

    /// <summary>Reports from this member's replica, also while there is no leader.</summary>
    public async Task<UsageResponse> Usage(UsageRequest request, CallContext call)
    {
        var caller = CurrentUser(call);
        UsageReport.Check(request);
        using var slot = await _reports.Take(call.CancellationToken);
        var load = await loads.Collect(request.Prefix, call.CancellationToken);
        var response = await ScanThreads.Ranges.Run(() => UsageReport.Build(request, caller, replica, load), call.CancellationToken);
        response.Header = member.NewHeader();
        return response;
    }

    public async Task<LimitSetResponse> LimitSet(LimitSetRequest request, CallContext call)
    {
        var caller = callers.Admin(call);
        var limit = request.Limit ?? new Limit();
        EtcdException.ThrowIf(LimitRules.Check(limit));

        // A copy, without the fields that this release does not know and would not enforce.
        await ChangeLimit(Limit.Parser.WithDiscardUnknownFields(true).ParseFrom(limit.ToByteArray()), caller, call);
        return new LimitSetResponse { Header = member.NewHeader() };
    }

    public async Task<LimitListResponse> LimitList(LimitListRequest request, CallContext call)
    {
        var caller = CurrentUser(call);
        await barrier.Pass(call.Deadline);
        var state = replica.State;
        var access = Access.Of(state.Auth, caller);
        return new LimitListResponse { Header = member.NewHeader(), Limits = { state.Limits.All.Where(IsVisible).Select(StatusOf) } };

        bool IsVisible(Limit limit) =>
            access.IsFree || (limit.HasUser ? limit.User == caller.User : KeyRange.OfPrefix(limit.Prefix) is var keys && access.Read(keys.Start, keys.End) is null);
    }

    public async Task<LimitRemoveResponse> LimitRemove(LimitRemoveRequest request, CallContext call)
    {
        await ChangeLimit(LimitRules.SubjectOf(request), callers.Admin(call), call);
        return new LimitRemoveResponse { Header = member.NewHeader() };
    }

    public async Task<RevisionBumpResponse> RevisionBump(RevisionBumpRequest request, CallContext call)
    {
        var caller = callers.Admin(call);
        if (request.Revision is < 1 or > RevisionBumpRecord.MaxRevision)
        {
            throw CallErrors.Of(StatusCode.InvalidArgument, $"granary: the revision must be from 1 to {RevisionBumpRecord.MaxRevision}");
        }

        RequireClusterVersion(ClusterVersion.Tenants, "a bump of the revision needs");

        // After the barrier, this member knows every alarm that was raised before the call.
        await barrier.Pass(call.Deadline);
        EtcdException.ThrowIf(replica.State.HasAlarm(AlarmType.Corrupt) ? EtcdError.Corrupt : null);
        await writes.WriteRecord(
            caller,
            (leader, caller) => router.Keyspace(leader).BumpRevision(request.Revision, caller, call.Deadline.Token),
            call.Deadline);
        return new RevisionBumpResponse { Header = member.NewHeader() };
    }

    public void Dispose() => _reports.Dispose();

    private LimitStatus StatusOf(Limit limit)
    {
        var usage = limit.HasPrefix ? replica.Quotas.Find(limit.Prefix) : default(DataSize);
        return new LimitStatus { Limit = limit.Clone(), UsedBytes = usage?.Bytes ?? 0, UsedKeys = usage?.Keys ?? 0, Counting = usage is null };
    }

    // With an outdated token every key would be hidden, and the client would not learn that it must log in again.
    private Caller CurrentUser(CallContext call)
    {
        var caller = callers.User(call);
        EtcdException.ThrowIf(Access.Of(replica.State.Auth, caller).IsOutdated ? EtcdError.AuthOldRevision : null);
        return caller;
    }

    private Task ChangeRanges(ByteString key, bool isSplit, CallContext call)
    {
        var caller = callers.Admin(call);
        RequireClusterVersion();
        return writes.WriteRecord(
            caller,
            (leader, caller) => router.Keyspace(leader).ChangeRanges(key, isSplit, isAutomatic: false, caller, call.Deadline.Token),
            call.Deadline);
    }

    private Task ChangeLimit(Limit limit, Caller caller, CallContext call)
    {
        RequireClusterVersion();
        return writes.WriteRecord(
            caller,
            (leader, caller) => router.Keyspace(leader).ChangeLimit(limit, caller, call.Deadline.Token),
            call.Deadline);
    }

    // A leader of an earlier release does not have the grain methods.
    private void RequireClusterVersion(int needed = ClusterVersion.RangesAndLimits, string subject = "changes of ranges and limits need")
    {
        var version = members.HeldVersion ?? members.Version;
        if (version < needed)
        {
            throw CallErrors.Of(
                StatusCode.FailedPrecondition,
                $"granary: {subject} cluster version {needed}, but it is {version}; " +
                "upgrade and start every member, without --hold-upgrade");
        }
    }
}
