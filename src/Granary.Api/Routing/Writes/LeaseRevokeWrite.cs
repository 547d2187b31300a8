using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>A revocation, which goes to the lease's grain.</summary>
internal sealed class LeaseRevokeWrite(GrainRouter router, LeaseRevokeRequest request, CancellationToken cancellationToken)
    : IKeyWrite<LeaseRevokeResponse>
{
    public ValueTask<LeaseRevokeResponse?> Send(Leader leader, Caller caller) =>
        router.Lease(leader, request.ID).Revoke(request, caller, cancellationToken)!;

    public LeaseRevokeResponse Rebuild(AppliedWrite applied) => new() { Header = applied.NewHeader() };

    public ResponseHeader HeaderOf(LeaseRevokeResponse response) => response.Header;
}
