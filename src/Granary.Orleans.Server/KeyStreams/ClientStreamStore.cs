using Granary.Client;
using Granary.Client.Connections;
using Granary.Orleans.Server.Relay;
using Granary.Protos;
using Granary.Replication;
using Granary.Streams.Registry;

namespace Granary.Orleans.Server.KeyStreams;

/// <summary>Stores the grains' subscriptions through the application's client, which also works without a replica.</summary>
internal sealed class ClientStreamStore(IGranaryClient client, RelayedSilos relayed) : IStreamStore
{
    public bool HasLeader => true;

    public TimeProvider ProbeClock => CoarseClock.Instance;

    // A silo whose replica does not serve has no changes to deliver. The application's own failure detection handles a silent silo.
    public Task<bool> Responds(SiloAddress silo, TimeSpan timeout, CancellationToken cancellationToken) =>
        Task.FromResult(!relayed.Contains(silo));

    // These txns may be repeated, so the client retries them as it does reads.
    public Task<TxnResponse> Txn(TxnRequest request, CancellationToken cancellationToken) =>
        client.Txn().Calls.Invoke(UnaryMethods.ReadTxn, request, cancellationToken);
}
