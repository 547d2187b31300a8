using Granary.Replication.Raft.Wire;
using Granary.Settings;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>Tells which store a host name stands for, at one state of the catalog.</summary>
/// <remarks>All members' patterns count, so that a member with a forgotten flag does not send a tenant to the default store.</remarks>
internal sealed class StoreHostNames(IEnumerable<string> ownPatterns, ClusterState state)
{
    private readonly string[] _patterns = [.. ownPatterns.Union(state.Members.SelectMany(static row => row.Hosting?.UrlPatterns ?? []))];
    private readonly HashSet<string> _stores = new(state.Stores.Select(static store => store.Name), StringComparer.OrdinalIgnoreCase);

    // A client that dials an address may still select a store by its TLS server name.
    private readonly HashSet<string> _ofDefaultStore = new(
        state.Members.SelectMany(static row => row.ClientUrls).Select(DnsNameOf).OfType<string>(), StringComparer.OrdinalIgnoreCase);

    public bool HasPatterns => _patterns.Length > 0;

    /// <summary>Returns the store's name, whether or not it exists; empty if the host matches no pattern.</summary>
    public ReadOnlySpan<char> StoreIn(ReadOnlySpan<char> host)
    {
        ReadOnlySpan<char> shortest = [];
        foreach (var pattern in _patterns)
        {
            var name = StoreHostingOptions.StoreIn(pattern, host);
            shortest = !name.IsEmpty && (shortest.IsEmpty || name.Length < shortest.Length) ? name : shortest;
        }

        return shortest;
    }

    /// <summary>Whether a request's host names another store than its connection has.</summary>
    /// <param name="selected">Null for the default store.</param>
    /// <param name="isBrowser">A browser reuses a connection for every name that its certificate covers, advertised or not.</param>
    public bool IsMisdirected(ReadOnlySpan<char> host, SelectedStore? selected, bool isBrowser)
    {
        var named = StoreIn(host);
        if (named.IsEmpty)
        {
            return selected is { IsByPort: false } && (isBrowser || Contains(_ofDefaultStore, StoreHostingOptions.HostNameOf(host)));
        }

        // At a store's port, a client may use any name of a wildcard certificate.
        return !named.Equals(selected?.Name, StringComparison.OrdinalIgnoreCase)
            && (selected is not { IsByPort: true } || Contains(_stores, named));
    }

    private static bool Contains(HashSet<string> names, ReadOnlySpan<char> name) =>
        names.GetAlternateLookup<ReadOnlySpan<char>>().Contains(name);

    private static string? DnsNameOf(string url) =>
        Uri.TryCreate(url, UriKind.Absolute, out var parsed) && parsed.HostNameType == UriHostNameType.Dns
            ? parsed.IdnHost.TrimEnd('.')
            : null;
}
