using Granary.Client;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Asks a silo through the store whether it still runs. It responds by deleting a key.</summary>
internal sealed class SiloChallenges(IGranaryClient client, IOptions<ClusterOptions> cluster)
{
    private readonly MembershipKeys _keys = new(cluster.Value.ClusterId);

    /// <summary>Challenges a silo, and returns the revision. Returns null if the silo could not respond.</summary>
    public async Task<long?> Start(SiloAddress silo, CancellationToken cancellationToken)
    {
        var origin = await client.GetAsync(_keys.Origin(silo), cancellationToken);
        return origin is not null && SiloOrigin.Decode(origin.Value).TakesChallenges
            ? (await client.PutAsync(_keys.Challenge(silo), "", cancellationToken: cancellationToken)).Revision
            : null;
    }

    /// <summary>Whether the challenge of a revision still exists. After a response, another silo may have started a new one.</summary>
    public async Task<bool> IsIgnored(SiloAddress silo, long revision, CancellationToken cancellationToken) =>
        (await client.GetAsync(_keys.Challenge(silo), cancellationToken))?.CreateRevision <= revision;

    /// <summary>Responds to this silo's challenges until the token is canceled, or the store fails.</summary>
    public async Task Respond(SiloAddress local, CancellationToken cancellationToken)
    {
        var key = _keys.Challenge(local);
        await foreach (var state in client.FollowAsync(key, cancellationToken))
        {
            if (!state.Pairs.IsEmpty)
            {
                await client.DeleteAsync(key, cancellationToken: cancellationToken);
            }
        }
    }
}
