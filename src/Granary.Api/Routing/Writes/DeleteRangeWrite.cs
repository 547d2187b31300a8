using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>A deletion, which goes to the one range that has its keys, or else to the keyspace grain.</summary>
internal sealed class DeleteRangeWrite(
    GrainRouter router, DeleteRangeRequest request, ResponseReservation? reservation, CancellationToken cancellationToken)
    : IKeyWrite<DeleteRangeResponse>
{
    public ResponseReservation? Reservation => reservation;

    public ValueTask<DeleteRangeResponse?> Send(Leader leader, Caller caller)
    {
        // A reservation covers this member's memory, so it is not passed to a remote leader.
        var localReservation = leader.IsLocal ? reservation : null;
        return router.SoleWriter(leader, request) is { } range
            ? range.DeleteRange(request, caller, localReservation, cancellationToken)
            : router.Keyspace(leader).DeleteRange(request, caller, localReservation, cancellationToken);
    }

    public DeleteRangeResponse Rebuild(AppliedWrite applied) => applied.Replay().DeleteRange(request, cancellationToken);

    public ResponseHeader HeaderOf(DeleteRangeResponse response) => response.Header;
}
