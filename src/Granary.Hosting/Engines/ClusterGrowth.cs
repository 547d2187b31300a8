using Granary.Api.Calls;
using Granary.Api.Membership;
using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Hosting.OrleansClients;
using Granary.Replication.Engines;
using Granary.Settings;
using Grpc.Core;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Hosting.Engines;

/// <summary>Restarts a single server on the Raft engine. It first checks what that start needs, because the change cannot be undone.</summary>
/// <param name="options">The server's settings.</param>
/// <param name="restart">Replaces the server.</param>
/// <param name="canGrow">False without a data directory, or if an application holds the server's services.</param>
internal sealed class ClusterGrowth(ServerOptions options, ServerRestart restart, bool canGrow) : IClusterGrowth
{
    public void Grow(RegisteredMember added)
    {
        if (!canGrow)
        {
            throw CallErrors.Of(StatusCode.Unimplemented, "etcdserver: this server cannot take further members while it runs: start it with --engine=raft");
        }

        try
        {
            var member = EngineChoice.AsRaft(options);
            GatewayPort.Of(member, PeerEndpoint.Of(member));
            PeerEndpoint.MustBeFree(member);
            SiloTls.Load(member.ListenPeerUrls[0], member, NullLoggerFactory.Instance);
            DataDirectory.RaftIn(options.EffectiveDataDirectory).WriteAddedMember(added);
        }
        catch (Exception exception) when (exception is SettingsException or IOException)
        {
            throw CallErrors.Of(StatusCode.FailedPrecondition, $"etcdserver: this server cannot become a member of a cluster: {exception.Message}");
        }

        restart.Request("a member was added, so this server changes to the Raft engine");
    }
}
