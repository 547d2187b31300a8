using Granary.Replication.Raft.Wire;
using Granary.Settings;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>The URLs at which clients reach a named store.</summary>
internal static class StoreUrls
{
    public static IEnumerable<string> At(MemberRow host, StoreRow store)
    {
        var byName = host.Hosting?.UrlPatterns
            .Select(pattern => pattern.Replace(StoreHostingOptions.Placeholder, store.Name, StringComparison.Ordinal));
        return (byName ?? []).Concat(OfPort(host, store.Port));
    }

    /// <summary>The member's client URLs with a store's port; only those with TLS if it has any.</summary>
    public static IEnumerable<string> OfPort(MemberRow host, int port)
    {
        if (port == 0 || host.Hosting is not { } hosting)
        {
            return [];
        }

        var urls = host.ClientUrls.Select(static url => new Uri(url)).ToList();
        var secure = urls.FindAll(static url => url.Scheme == Uri.UriSchemeHttps);
        var scheme = hosting.HasSecurePorts || secure.Count > 0 ? Uri.UriSchemeHttps : Uri.UriSchemeHttp;
        var addresses = secure.Count > 0 ? secure : urls.FindAll(static url => url.Scheme == Uri.UriSchemeHttp);
        return addresses.Select(url => $"{scheme}://{url.Host}:{port + hosting.PortOffset}").Distinct();
    }
}
