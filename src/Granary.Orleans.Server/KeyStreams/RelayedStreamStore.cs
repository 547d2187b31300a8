using Granary.Client;
using Granary.Orleans.Server.Relay;
using Granary.Orleans.Streams;
using Granary.Replication;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.KeyStreams;

/// <summary>Takes the partitions from a silo whose replica does not serve, because it has no changes to deliver.</summary>
internal sealed class RelayedStreamStore(IGranaryClient client, RelayedSilos relayed, IOptions<ClusterOptions> cluster)
    : ClientStreamStore(client, cluster)
{
    public override TimeProvider ProbeClock => CoarseClock.Instance;

    public override Task<bool> Responds(SiloAddress silo, TimeSpan timeout, CancellationToken cancellationToken) =>
        Task.FromResult(!relayed.Contains(silo));
}
