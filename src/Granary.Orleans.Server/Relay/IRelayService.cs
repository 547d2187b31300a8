using Orleans.Services;

namespace Granary.Orleans.Server.Relay;

/// <summary>Lets an instance whose replica does not serve use this instance's. The aliases are a wire format between releases.</summary>
[Alias("granary.relay")]
internal interface IRelayService : IGrainService
{
    /// <summary>Serves an encrypted <see cref="RelayRequest"/>. Both sides enforce its timeout, so Orleans' own is very long.</summary>
    /// <param name="member">The ID of the sender's member, with whose secret it has encrypted the request.</param>
    /// <param name="sequence">A number that the sender uses once.</param>
    /// <param name="request">The encrypted request.</param>
    /// <param name="cancellationToken">A token that cancels the request.</param>
    /// <returns>
    /// The encrypted response. It is null if the request is not authentic or is a repetition, or if this replica is not open. It is empty
    /// if the store has no such member. That needs no authentication, because any silo of a cluster can already make another one exit.
    /// </returns>
    [Alias("exchange"), ResponseTimeout("24.00:00:00")]
    Task<byte[]?> Exchange(ulong member, long sequence, byte[] request, CancellationToken cancellationToken);
}
