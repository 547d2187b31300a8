using Granary.Gateway;
using Orleans.Runtime;

namespace Granary.Hosting.OrleansClients;

/// <summary>Reports the Orleans cluster ID, which a client must know before it connects. The ID grants no access.</summary>
internal sealed class ClusterIdEndpoint(ILocalSiloDetails silo)
{
    public async Task Serve(HttpContext context)
    {
        if (await PlainText.IsGet(context))
        {
            await PlainText.Write(context, silo.ClusterId + "\n");
        }
    }
}
