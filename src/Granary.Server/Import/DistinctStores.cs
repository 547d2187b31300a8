using Google.Protobuf;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Server.Commands;
using Granary.Settings;

namespace Granary.Server.Import;

/// <summary>Refuses an import of a store into itself, which would replay its own writes over newer ones.</summary>
internal static class DistinctStores
{
    private const int MarkerSeconds = 60;

    /// <exception cref="SettingsException">Both addresses lead to one store.</exception>
    public static async Task Require(RemoteServer source, RemoteServer target, ByteString readableKey, CancellationToken cancellationToken)
    {
        var read = new RangeRequest { Key = readableKey.IsEmpty ? ByteString.CopyFrom(0) : readableKey, CountOnly = true };
        var ofSource = await source.Calls.Invoke(UnaryMethods.Range, read, cancellationToken);
        var ofTarget = await target.Calls.Invoke(UnaryMethods.Range, read, cancellationToken);

        // Servers with the same flags have the same cluster ID.
        if (ofSource.Header.ClusterId == ofTarget.Header.ClusterId && await ShareLeases(source, target, cancellationToken))
        {
            throw new SettingsException($"--from {source.Address} and --to {target.Address} are the same store; correct one of them");
        }
    }

    // A lease needs no permission, and changes neither a key nor the revision.
    private static async Task<bool> ShareLeases(RemoteServer source, RemoteServer target, CancellationToken cancellationToken)
    {
        var id = Random.Shared.NextInt64(1, long.MaxValue);
        await target.Calls.Invoke(UnaryMethods.LeaseGrant, new LeaseGrantRequest { ID = id, TTL = MarkerSeconds }, cancellationToken);
        var found = await source.Calls.Invoke(UnaryMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { ID = id }, cancellationToken);
        await target.Calls.Invoke(UnaryMethods.LeaseRevoke, new LeaseRevokeRequest { ID = id }, cancellationToken);
        return found.GrantedTTL > 0;
    }
}
