using System.Globalization;
using Granary.Api.Calls;
using Granary.Api.Health;
using Granary.Api.Identity;
using Granary.Api.Membership;
using Granary.Api.Routing;
using Granary.Api.Usage;
using Granary.Grains.Maintenance;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Grpc.Core;

namespace Granary.Api.Services;

/// <summary>The Maintenance service: member status, alarms, checksums and disk space.</summary>
internal sealed class MaintenanceService(
    Callers callers,
    Replica replica,
    ICommitLog log,
    ILeadership leadership,
    ReadBarrier barrier,
    LocalMember member,
    IMembers members,
    Alarms alarms,
    HealthProbe probe,
    ReplicaMaintenance maintenance,
    Defragmentation defragmentation,
    SnapshotCall snapshots,
    ClusterQuota quota,
    ApiOptions options)
{
    public Task<StatusResponse> Status(StatusRequest request, CallContext call)
    {
        callers.User(call);
        if (call.Metadata(ProductVersion.MetadataKey) is not null)
        {
            call.AddTrailer(ProductVersion.MetadataKey, ProductVersion.Granary);
            var held = members.HeldVersion;
            call.AddTrailer(ProductVersion.ClusterMetadataKey, (held ?? members.Version).ToString(CultureInfo.InvariantCulture));
            if (held is not null)
            {
                call.AddTrailer(ProductVersion.HoldMetadataKey, ClusterVersion.Supported.ToString(CultureInfo.InvariantCulture));
            }
        }

        if (call.Metadata(DiskUsage.MetadataKey) is not null && options.MeasureDisk?.Invoke() is { } disk)
        {
            call.AddTrailer(DiskUsage.MetadataKey, disk.Encode());
        }

        var state = replica.State;
        var sizeBytes = replica.Store.SizeBytes;
        var hasLeader = leadership.IsLeaderAlive;
        var status = new StatusResponse
        {
            Header = member.Complete(new ResponseHeader { Revision = state.Revision }),
            Version = ProductVersion.Etcd,
            StorageVersion = ProductVersion.EtcdStorage,
            DbSize = sizeBytes,
            DbSizeInUse = replica.Sizes.InUseBytes(sizeBytes),
            DbSizeQuota = quota.ReportedBytes,
            Leader = hasLeader ? leadership.Leader.MemberId : 0,
            RaftIndex = (ulong)state.AppliedIndex,
            RaftAppliedIndex = (ulong)state.AppliedIndex,
            RaftTerm = (ulong)state.Term,
            IsLearner = leadership.IsLearner,
            DowngradeInfo = new DowngradeInfo(),
        };
        if (!hasLeader)
        {
            status.Errors.Add(EtcdError.NoLeader.Text);
        }

        status.Errors.AddRange(alarms.Active().Select(static alarm =>
            (alarm.MemberID == 0 ? "" : $"memberID:{alarm.MemberID} ") + $"alarm:{alarm.Alarm.ToString().ToUpperInvariant()} "));
        if ((probe.Failure ?? log.NoSpaceReason) is { } trouble)
        {
            status.Errors.Add(trouble);
        }

        status.Errors.AddRange(members.Warnings);
        return Task.FromResult(status);
    }

    public async Task<AlarmResponse> Alarm(AlarmRequest request, CallContext call)
    {
        var caller = request.Action == AlarmRequest.Types.AlarmAction.Get ? callers.User(call) : callers.Admin(call);
        await barrier.Pass(call.Deadline);
        var response = new AlarmResponse();
        switch (request.Action)
        {
            case AlarmRequest.Types.AlarmAction.Get:
                response.Alarms.AddRange(alarms.Active(request.Alarm));
                break;
            case AlarmRequest.Types.AlarmAction.Activate when request.Alarm != AlarmType.None:
                response.Alarms.Add(await alarms.Raise(request.MemberID, request.Alarm, caller, call.Deadline));
                break;
            case AlarmRequest.Types.AlarmAction.Deactivate
                when await alarms.Disarm(request.MemberID, request.Alarm, caller, call.Deadline) is { } disarmed:
                response.Alarms.Add(disarmed);
                break;
            case AlarmRequest.Types.AlarmAction.Activate or AlarmRequest.Types.AlarmAction.Deactivate:
                break;
            default:
                throw CallErrors.Of(StatusCode.InvalidArgument, "etcdserver: unknown alarm action");
        }

        response.Header = member.NewHeader();
        return response;
    }

    /// <summary>A checksum of this member's state as it is now.</summary>
    public async Task<HashResponse> Hash(HashRequest request, CallContext call)
    {
        callers.Admin(call);
        var (hash, revision, _) = await maintenance.Hash(0, call.CancellationToken);
        return new HashResponse { Header = member.Complete(new ResponseHeader { Revision = revision }), Hash = hash };
    }

    /// <summary>A checksum of the key-values at a revision; 0 means the current one.</summary>
    public async Task<HashKVResponse> HashKV(HashKVRequest request, CallContext call)
    {
        callers.Admin(call);
        var (hash, revision, state) = await maintenance.Hash(request.Revision, call.CancellationToken);
        return new HashKVResponse
        {
            Header = member.Complete(new ResponseHeader { Revision = state.Revision }),
            Hash = hash,
            CompactRevision = state.CompactedRevision,
            HashRevision = revision,
        };
    }

    /// <summary>Reclaims the disk space of compacted history and erases it, concurrently with requests.</summary>
    public async Task<DefragmentResponse> Defragment(DefragmentRequest request, CallContext call)
    {
        callers.Admin(call);
        try
        {
            await defragmentation.Run(call.CancellationToken);
            return new DefragmentResponse();
        }
        catch (IOException exception)
        {
            throw CallErrors.Of(StatusCode.Unknown, $"granary: the defragmentation failed: {exception.Message}");
        }
    }

    public Task Snapshot(SnapshotRequest request, IResponseStream<SnapshotResponse> responses, CallContext call) =>
        snapshots.Run(responses, call);

    /// <summary>Transfers leadership to another member, after this one has finished the writes in flight.</summary>
    public async Task<MoveLeaderResponse> MoveLeader(MoveLeaderRequest request, CallContext call)
    {
        callers.Admin(call);
        EtcdException.ThrowIf(leadership.Leader.IsLocal ? null : EtcdError.NotLeader);
        if (request.TargetID != member.Id)
        {
            await members.TransferLeadership(request.TargetID, call.CancellationToken);
        }

        return new MoveLeaderResponse();
    }

    /// <summary>There is no older version of this server that could read what it writes.</summary>
    public Task<DowngradeResponse> Downgrade(DowngradeRequest request, CallContext call)
    {
        callers.Admin(call);
        throw new EtcdException(request.Action switch
        {
            DowngradeRequest.Types.DowngradeAction.Cancel => EtcdError.NoInflightDowngrade,
            not (DowngradeRequest.Types.DowngradeAction.Validate or DowngradeRequest.Types.DowngradeAction.Enable) => EtcdError.UnknownMethod,
            _ => IsVersion(request.Version) ? EtcdError.InvalidDowngradeTargetVersion : EtcdError.WrongDowngradeVersionFormat,
        });
    }

    // Two or three numbers.
    private static bool IsVersion(string text) =>
        text.Split('.') is { Length: 2 or 3 } parts && parts.All(static part => part.Length > 0 && part.All(char.IsAsciiDigit));
}
