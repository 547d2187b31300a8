using System.IO.Pipelines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>What other members can ask of this process about its named stores.</summary>
internal interface IStoreHosting
{
    HostReport Report(HostRequest request);

    /// <summary>Responds to a member that relays clients, and starts to close the connections that it names.</summary>
    RelayStatus Probe(ulong relay, RelayProbe probe);

    /// <summary>Whether this process has a replica that accepts a store's clients.</summary>
    bool Serves(ulong storeId);

    /// <summary>Serves a client's connection that another member relays, until either side ends it.</summary>
    Task ServeRelayed(ulong relay, RelayedClient client, IDuplexPipe connection, CancellationToken cancellationToken);
}
