using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>A txn, which goes to the one range that has its keys, or else to the keyspace grain.</summary>
internal sealed class TxnWrite(
    GrainRouter router, TxnRequest request, ResponseReservation? reservation, CancellationToken cancellationToken)
    : IKeyWrite<TxnResponse>
{
    public ResponseReservation? Reservation => reservation;

    public ValueTask<TxnResponse?> Send(Leader leader, Caller caller)
    {
        // A reservation covers this member's memory, so it is not passed to a remote leader.
        var localReservation = leader.IsLocal ? reservation : null;
        return router.SoleWriter(leader, request) is { } range
            ? range.Txn(request, caller, localReservation, cancellationToken)
            : router.Keyspace(leader).Txn(request, caller, localReservation, cancellationToken);
    }

    public TxnResponse Rebuild(AppliedWrite applied) => applied.Replay().Txn(request, cancellationToken);

    public ResponseHeader HeaderOf(TxnResponse response) => response.Header;
}
