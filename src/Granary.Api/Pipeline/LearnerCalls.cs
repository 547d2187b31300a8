using System.Collections.Frozen;
using Granary.Hosting.GrpcTransport;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Roles;

namespace Granary.Api.Pipeline;

/// <summary>On a learner, rejects everything except status, health, snapshots and reads. The KV service rejects linearizable reads itself.</summary>
internal sealed class LearnerCalls(RequestDelegate next, ILeadership leadership)
{
    /// <summary>The header in which etcd's Go client sends its version.</summary>
    public const string VersionHeader = "client-api-version";

    private static readonly FrozenSet<string> Served = FrozenSet.Create(
        $"/{KV.Descriptor.FullName}/{nameof(KV.KVBase.Range)}",
        $"/{KV.Descriptor.FullName}/{nameof(KV.KVBase.RangeStream)}",
        $"/{Maintenance.Descriptor.FullName}/{nameof(Maintenance.MaintenanceBase.Status)}",
        $"/{Maintenance.Descriptor.FullName}/{nameof(Maintenance.MaintenanceBase.Snapshot)}",
        $"/{Grpc.Health.V1.Health.Descriptor.FullName}/{nameof(Grpc.Health.V1.Health.HealthBase.Check)}",
        $"/{Grpc.Health.V1.Health.Descriptor.FullName}/{nameof(Grpc.Health.V1.Health.HealthBase.Watch)}");

    /// <summary>Whether a learner serves the method with this path.</summary>
    public static bool Serves(string path) => Served.Contains(path);

    /// <summary>
    /// The error for a client version. etcd's Go client moves on to its next endpoint only if the status code is the one of its own release, and that
    /// code changed in 3.6.
    /// </summary>
    public static EtcdError Refusal(string? clientVersion) =>
        clientVersion is ['3', '.', '4' or '5'] or ['3', '.', '4' or '5', '.', ..] ? EtcdError.NotSupportedForLearnerBefore36 : EtcdError.NotSupportedForLearner;

    public Task Invoke(HttpContext context)
    {
        if (!leadership.IsLearner || Serves(context.Request.Path.Value!))
        {
            return next(context);
        }

        var refusal = Refusal(context.Request.Headers[VersionHeader]);
        CallStatus.Write(context, refusal.Code, refusal.Text);
        return Task.CompletedTask;
    }
}
