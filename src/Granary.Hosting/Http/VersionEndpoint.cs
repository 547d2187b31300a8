using Granary.Api;
using Granary.Gateway;

namespace Granary.Hosting.Http;

/// <summary>Reports the versions as plain numbers, because clients parse them.</summary>
internal static class VersionEndpoint
{
    public static async Task Serve(HttpContext context)
    {
        if (await PlainText.IsGet(context))
        {
            await PlainText.Write(
                context,
                $$"""{"etcdserver":"{{ProductVersion.Etcd}}","etcdcluster":"{{ProductVersion.EtcdCluster}}","storage":"{{ProductVersion.EtcdStorage}}"}""",
                GatewayErrors.JsonType);
        }
    }
}
