using System.Net.Sockets;
using Granary.Client;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Clustering;

/// <summary>Asks a silo through the store whether it still runs. It responds by deleting a key.</summary>
/// <remarks>
/// A refused connection alone proves nothing, because a firewall at this silo may refuse it. Silence alone proves nothing either, because
/// the silo may be frozen. But the kernel accepts connections for a frozen process, and a firewall between silos does not hide the store.
/// </remarks>
internal sealed class SiloChallenges(IGranaryClient client, IOptions<ClusterOptions> cluster)
{
    private static readonly TimeSpan ResponseTime = TimeSpan.FromSeconds(1);

    private readonly MembershipKeys _keys = new(cluster.Value.ClusterId);

    /// <summary>Whether a silo's port refuses connections, and the silo does not respond through the store.</summary>
    public async Task<bool> HasExited(SiloAddress silo, CancellationToken cancellationToken)
    {
        if (!await IsRefusing(silo, cancellationToken) || await Start(silo, cancellationToken) is not { } revision)
        {
            return false;
        }

        await Task.Delay(ResponseTime, cancellationToken);
        return await IsIgnored(silo, revision, cancellationToken);
    }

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

    private static async Task<bool> IsRefusing(SiloAddress silo, CancellationToken cancellationToken)
    {
        // Windows reports a refusal only after two retries, in about two seconds.
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(TimeSpan.FromSeconds(3));
        using var socket = new Socket(silo.Endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(silo.Endpoint, timeout.Token);
            return false;
        }
        catch (SocketException exception)
        {
            return exception.SocketErrorCode == SocketError.ConnectionRefused;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }
}
