using System.Net;
using Granary.Gateway.PlainKeys;
using Granary.Settings;
using Granary.WebConsole;

namespace Granary.Hosting.Http;

/// <summary>Decides under which host names HTTP without TLS is served.</summary>
/// <remarks>
/// The owner of a web page can make its name resolve to this server (DNS rebinding), and the browser then takes the server for the page's
/// own origin. No page can do that with an IP address, with localhost, or with a name that belongs to the operator.
/// </remarks>
internal sealed class HostNames(ServerOptions options)
{
    private const string Any = "*";

    private readonly HashSet<string> _listed = new(options.HostWhitelist, StringComparer.OrdinalIgnoreCase);

    private readonly HashSet<string> _advertised = new(
        options.AdvertiseClientUrls.Concat(options.AdvertisedPeerUrls)
            .Select(static url => Uri.TryCreate(url, UriKind.Absolute, out var parsed) ? parsed.Host.TrimEnd('.') : "")
            .Concat(options.ExtraHostNames),
        StringComparer.OrdinalIgnoreCase);

    /// <summary>Returns why a request's host is not served, with the remedy; null if it is served.</summary>
    /// <param name="request">The request.</param>
    /// <param name="isPrivate">Whether it has arrived at an application's default port.</param>
    /// <param name="isOriginAllowed">Whether it comes from a page that --cors allows, which gains nothing from its name.</param>
    public string? Refusal(HttpRequest request, bool isPrivate, bool isOriginAllowed)
    {
        // Request.Host would decode Punycode, and throw if that is malformed.
        var host = new HostString(request.Headers.Host.ToString()).Host;
        var (isServed, remedy) =
            isPrivate ? (IsLoopback(host), "Use localhost, or set Granary:HostWhitelist.")
            : _listed.Count > 0 ? (_listed.Contains(Any) || IsIn(_listed, host), "Add it to --host-whitelist, or use TLS.")
            : (isOriginAllowed || !IsGuarded(request) || IsOwn(host),
                "Use an IP address, localhost, an advertised name or TLS, or add it to --extra-host-names " +
                "(Granary:ExtraHostNames in an application).");
        return isServed ? null : $"The host name \"{host}\" is not allowed. {remedy}";
    }

    // etcd serves its endpoints under any name, so only what it does not have, and browsers, are restricted. A page can change its user
    // agent, but not the Origin that accompanies each POST and WebSocket. PowerShell also calls itself Mozilla.
    private static bool IsGuarded(HttpRequest request) =>
        PlainKeysEndpoint.Owns(request.Path.Value!) || ConsoleEndpoint.Owns(request.Path.Value!)
        || request.Headers.Origin.Count > 0 || request.Headers.ContainsKey(HttpAccess.Site)
        || (!HttpMethods.IsPost(request.Method) && request.Headers.UserAgent.ToString().StartsWith("Mozilla/", StringComparison.Ordinal));

    private bool IsOwn(string host) => IPAddress.TryParse(host, out _) || IsLoopback(host) || IsIn(_advertised, host.TrimEnd('.'));

    // Browsers resolve the names under localhost themselves, and always send a host.
    private static bool IsLoopback(string host) => IPAddress.TryParse(host, out var address)
        ? IPAddress.IsLoopback(address)
        : host.Length == 0 || $".{host}".EndsWith(".localhost", StringComparison.OrdinalIgnoreCase);

    // The settings may name an international host in Unicode.
    private static bool IsIn(HashSet<string> names, string host)
    {
        try
        {
            return names.Contains(host) || names.Contains(HostString.FromUriComponent(host).Host);
        }
        catch (ArgumentException)
        {
            return false;
        }
    }
}
