using Granary.Gateway;
using Granary.Gateway.PlainKeys;
using Granary.Hosting.Listening;
using Granary.Security.Tls;
using Granary.Settings;
using Granary.WebConsole;
using Granary.WebConsole.GrainDashboard;
using Grpc.Core;

namespace Granary.Hosting.Http;

/// <summary>Access control for HTTP: pages of other origins must be allowed by --cors, and hosts by <see cref="HostNames"/>.</summary>
/// <param name="options">The access settings.</param>
/// <param name="isAuthOn">Whether authentication is enabled.</param>
internal sealed class HttpAccess(ServerOptions options, Func<bool> isAuthOn)
{
    /// <summary>The browser's statement of how the requesting page relates to this server. A page cannot change it.</summary>
    public const string Site = "Sec-Fetch-Site";

    private const string Any = "*";

    private readonly HashSet<string> _named = [.. options.CorsOrigins ?? []];

    // All origins by default, as in etcd, so that a page can read the endpoints that remain open to it, and the errors of the others.
    private readonly HashSet<string> _readers = [.. options.CorsOrigins ?? [Any]];
    private readonly HostNames _hosts = new(options);

    /// <summary>Whether a browser sent the request for a page of another origin that --cors does not allow. Never true for other clients.</summary>
    public bool IsCrossOrigin(HttpRequest request)
    {
        var origin = request.Headers.Origin.ToString();
        var isForeign = request.Headers[Site].ToString() switch
        {
            // Without TLS, browsers send this header only to localhost.
            "" => origin.Length > 0 && !IsOf(origin, request.Headers.Host),
            // Also behind a proxy that has changed the host.
            "same-origin" or "none" => false,
            _ => true,
        };
        return isForeign && !IsNamed(origin);
    }

    /// <summary>Sets the CORS headers. True if the request has been handled: it was rejected, or it was a preflight request.</summary>
    public async ValueTask<bool> Serves(HttpContext context)
    {
        var origin = context.Request.Headers.Origin.ToString();
        var listener = context.Features.Get<ListenerFeature>();

        // Listeners for HTTP or for metrics alone have been configured.
        var isPrivate = options.HasPrivateClientUrl && listener?.Purpose.HasFlag(ListenerPurpose.Grpc) is true;
        var isOriginAllowed = origin.Length > 0 && IsNamed(origin);

        // A browser has verified the name in a certificate. With the secret, it comes through granary proxy, and has not.
        var isNameVerified = listener is { IsSecure: true } && options.Tls.Secret is null;
        if (!isNameVerified && _hosts.Refusal(context.Request, isPrivate, isOriginAllowed) is { } refusal)
        {
            await PlainText.Write(context, StatusCodes.Status421MisdirectedRequest, refusal + "\n");
            return true;
        }

        // Gateway calls do not carry the client certificate, so its holder would wrongly expect to act as the certificate's user.
        if (context.Features.Get<CertificateUser>()?.Name is { Length: > 0 } && isAuthOn()
            && (IsApi(context.Request.Path.Value!) || context.Request.Path == ChildrenEndpoint.FullPath))
        {
            await PlainText.Write(
                context,
                StatusCodes.Status400BadRequest,
                "CommonName of client sending a request against gateway will be ignored and not used as expected\n");
            return true;
        }

        var allowed = _readers.Contains(Any) ? Any : origin.Length > 0 && _readers.Contains(origin) ? origin : null;
        if (allowed is not null && !(isPrivate && options.CorsOrigins is null))
        {
            var headers = context.Response.Headers;
            headers.AccessControlAllowOrigin = allowed;
            headers.AccessControlAllowMethods = "POST, GET, OPTIONS, PUT, DELETE";
            headers.AccessControlAllowHeaders = "accept, content-type, authorization";
            if (PlainKeysEndpoint.Owns(context.Request.Path.Value!))
            {
                headers.AccessControlAllowHeaders += ", if-match, if-none-match, last-event-id";
                headers.AccessControlExposeHeaders = $"etag, {KeyResponses.RevisionHeader}, {KeyResponses.ContentTagHeader}";
            }
        }

        if (HttpMethods.IsOptions(context.Request.Method))
        {
            return true;
        }

        if (MayChange(context.Request) && IsCrossOrigin(context.Request))
        {
            await GatewayErrors.Write(
                context.Response,
                StatusCode.PermissionDenied,
                "cross-origin requests are not allowed; to allow them, start the server with --cors and the page's origin");
            return true;
        }

        return false;
    }

    private bool IsNamed(string origin) => _named.Contains(Any) || _named.Contains(origin);

    private static bool IsApi(string path) => GatewayRoutes.Owns(path) || PlainKeysEndpoint.Owns(path);

    // A gateway WebSocket starts as a GET, and a GET under /kv/ reads keys.
    private static bool MayChange(HttpRequest request) =>
        IsApi(request.Path.Value!) || GrainDashboardEndpoint.IsAsked(request.Path.Value!) || !(HttpMethods.IsGet(request.Method) || HttpMethods.IsHead(request.Method));

    // An origin is a scheme and a host, with its port unless that is the scheme's.
    private static bool IsOf(string origin, string? host) =>
        origin.IndexOf("://", StringComparison.Ordinal) is var at and >= 0 && origin.AsSpan(at + 3).Equals(host, StringComparison.OrdinalIgnoreCase);
}
