using Granary.Grains.KeyRanges;
using Granary.Mvcc.Auth;
using Granary.Replication.Roles;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>One write, as <see cref="ExactlyOnceWrites"/> needs to know it.</summary>
/// <param name="Send">Makes one attempt at a leader's grain. The caller carries the attempt's origin.</param>
/// <param name="Rebuild">Builds the response from the log, because the leader's was lost.</param>
/// <param name="IsLong">Whether its duration grows with the data. The deadline then pauses while a live leader works on it.</param>
/// <param name="Reservation">The reservation for a response that may be large.</param>
internal readonly record struct LeaderWrite<T>(
    Func<Leader, Caller, ValueTask<T>> Send, Func<AppliedWrite, T> Rebuild, bool IsLong = false, ResponseReservation? Reservation = null);
