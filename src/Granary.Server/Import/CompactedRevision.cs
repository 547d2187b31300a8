using Google.Protobuf;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Server.Commands;
using Grpc.Core;

namespace Granary.Server.Import;

/// <summary>
/// Finds a server's compacted revision. No call returns it directly, but a watch from an older revision is canceled with it.
/// </summary>
internal static class CompactedRevision
{
    private static readonly ByteString AnyKey = ByteString.CopyFrom(0);

    /// <summary>The revision; -1 when the server was never compacted.</summary>
    public static async Task<long> Find(RemoteServer server, CancellationToken cancellationToken)
    {
        try
        {
            await server.Calls.Invoke(UnaryMethods.Range, new RangeRequest { Key = AnyKey, Revision = 1 }, cancellationToken);
            return -1;
        }
        catch (CompactedException)
        {
            await foreach (var response in server.Calls.Watch(new WatchCreateRequest { Key = AnyKey, StartRevision = 1 }, cancellationToken))
            {
                if (response.Refusal is { } reason)
                {
                    return response.CompactRevision > 0 ? response.CompactRevision : throw Failures.OfWatch(reason);
                }
            }

            throw new GranaryException("the watch ended", StatusCode.Unavailable, mayHaveHappened: false);
        }
    }
}
