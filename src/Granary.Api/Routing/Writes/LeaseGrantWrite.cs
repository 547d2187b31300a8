using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>A grant whose ID and TTL are final. It goes to the lease's grain.</summary>
internal sealed class LeaseGrantWrite(GrainRouter router, LeaseGrantRequest request, CancellationToken cancellationToken)
    : ILeaderWrite<LeaseGrantResponse>
{
    public ValueTask<LeaseGrantResponse> Send(Leader leader, Caller caller) =>
        router.Lease(leader, request.ID).Grant(request, caller, cancellationToken);

    public LeaseGrantResponse Rebuild(AppliedWrite applied) => new() { Header = applied.NewHeader(), ID = request.ID, TTL = request.TTL };
}
