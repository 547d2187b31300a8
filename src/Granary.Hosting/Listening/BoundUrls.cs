using Granary.Api.Membership;
using Granary.Settings;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Granary.Hosting.Listening;

/// <summary>The URLs that the server listens on. Once it has started, they have the ports that the system chose for port 0.</summary>
internal sealed class BoundUrls : IBoundPorts
{
    private readonly List<(ListenUrl Url, ListenerPurpose Purpose, ListenOptions Listener)> _listeners = [];

    public IEnumerable<(ListenUrl Url, ListenerPurpose Purpose)> All => _listeners.Select(static entry => (Resolved(entry.Url, entry.Listener), entry.Purpose));

    /// <summary>The console's URL for a browser on this machine, or null if no TCP listener serves HTTP.</summary>
    public string? Console => All
        .Where(static entry => entry.Purpose.HasFlag(ListenerPurpose.Http) && entry.Url.EndPoint is not null)
        .Select(static entry => entry.Url.IsWildcard ? new UriBuilder(entry.Url.Text) { Host = "localhost" }.Uri : new Uri(entry.Url.Text))
        .Select(static url => new Uri(url, "/console/").AbsoluteUri)
        .FirstOrDefault();

    public void Add(ListenUrl url, ListenerPurpose purpose, ListenOptions listener) => _listeners.Add((url, purpose, listener));

    public string WithBoundPort(string url) =>
        _listeners.Where(entry => entry.Url.Text == url).Select(static entry => Resolved(entry.Url, entry.Listener).Text).FirstOrDefault(url);

    private static ListenUrl Resolved(ListenUrl url, ListenOptions listener) => url.EndPoint?.Port == 0 && listener.IPEndPoint is { } bound
        ? url with { Text = $"{url.Text[..url.Text.LastIndexOf(':')]}:{bound.Port}", EndPoint = bound }
        : url;
}
