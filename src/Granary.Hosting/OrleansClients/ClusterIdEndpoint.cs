using Granary.Gateway;
using Granary.Replication.Engines;
using Orleans.Runtime;

namespace Granary.Hosting.OrleansClients;

/// <summary>Reports the Orleans cluster ID, which a client must know before it connects. The ID grants no access.</summary>
/// <remarks>Orleans' protocol cannot tell a client why it is refused, so this endpoint does.</remarks>
internal sealed class ClusterIdEndpoint(ILocalSiloDetails silo, GatewayAccess access)
{
    public async Task Serve(HttpContext context)
    {
        if (await PlainText.IsGet(context))
        {
            await (access.AdmitsClients
                ? PlainText.Write(context, silo.ClusterId + "\n")
                : PlainText.Write(context, StatusCodes.Status403Forbidden, $"An Orleans client is refused: {PeerAccess.Reason}\n"));
        }
    }
}
