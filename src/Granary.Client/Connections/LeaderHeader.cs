using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>With this header, a member that has no leader rejects a call and ends a watch, so that both can move to another.</summary>
internal static class LeaderHeader
{
    private static readonly Metadata Alone = new() { { "hasleader", "true" } };

    public static Metadata AddedTo(Metadata headers) => headers.Count == 0 ? Alone : [.. headers, .. Alone];
}
