using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Routing;
using Granary.Backup.Uploading;
using Granary.Mvcc.Evaluation;
using Granary.Protos.Admin;
using Granary.Storage.Replicas;

namespace Granary.Api.Services;

/// <summary>Granary's own service for the state of the backup.</summary>
internal sealed class BackupAdminService(BackupMonitor backup, Replica replica, Callers callers, LocalMember member)
{
    public Task<BackupStatusResponse> BackupStatus(BackupStatusRequest request, CallContext call)
    {
        var isRoot = Access.Of(replica.State.Auth, callers.User(call)).IsFree;
        var response = new BackupStatusResponse { Header = member.NewHeader() };
        if (backup.Options.Url is { } url)
        {
            response.Enabled = true;
            response.LagSeconds = backup.Lag.TotalSeconds;
            response.IntervalSeconds = backup.Options.Interval.TotalSeconds;
            response.Revision = backup.Revision;
            response.TermId = replica.State.LeaderId;
            response.Url = isRoot ? url.ToString() : "";
            response.Errors.AddRange(isRoot ? backup.Errors : []);
        }

        return Task.FromResult(response);
    }
}
