using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>One write, as <see cref="ExactlyOnceWrites"/> needs to know it.</summary>
/// <typeparam name="T">Its response.</typeparam>
internal interface ILeaderWrite<T>
{
    /// <summary>The reservation for a response that may be large.</summary>
    ResponseReservation? Reservation => null;

    /// <summary>Makes one attempt at a leader's grain. The caller carries the attempt's origin.</summary>
    ValueTask<T> Send(Leader leader, Caller caller);

    /// <summary>Builds the response from the log, because the leader's was lost.</summary>
    T Rebuild(AppliedWrite applied);
}
