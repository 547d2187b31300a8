using Granary.Gateway;
using Orleans.Dashboard;

namespace Granary.WebConsole.GrainDashboard;

/// <summary>
/// Serves the Orleans dashboard under the console's path. With authentication enabled, it requires the root role. A browser navigates without the console's
/// token, so the console exchanges the token for a cookie that holds a dashboard session.
/// </summary>
internal sealed class GrainDashboardEndpoint(ConsoleCalls calls, DashboardSessions sessions, IServiceProvider services)
{
    private const string Root = "/console/grains";
    private const string Session = Root + "/session";

    // Activates the grain.
    private const string State = Root + "/GrainState";

    // The dashboard's charts and diagrams use inline styles. The page loads and calls nothing from other origins.
    private const string Policy =
        "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; connect-src 'self'; img-src 'self' data:; font-src 'self' data:; "
        + "frame-ancestors 'none'; base-uri 'none'; form-action 'none'";

    private const string Refusal =
        "<!doctype html><html lang=\"en\"><meta charset=\"utf-8\"><title>Granary</title><h1>Sign-in required</h1>"
        + "<p>Sign in to <a href=\"../#/cluster\">the console</a> as a user with the root role, and open the dashboard there.</p></html>\n";

    // The dashboard's files are read and compressed on first use.
    private readonly Lazy<RequestDelegate> _pages = new(() => Pages(services));

    public static bool Owns(string path) => path == Root || path.StartsWith(Root + "/", StringComparison.Ordinal);

    /// <summary>Whether a path is below the page itself. Other sites may link to the page, but its requests may activate grains.</summary>
    public static bool IsAsked(string path) => Owns(path) && path.Length > Root.Length + 1;

    public async Task Serve(HttpContext context)
    {
        context.Response.Headers.ContentSecurityPolicy = Policy;
        context.Response.Headers["Referrer-Policy"] = "same-origin";
        if (context.Request.Path == Session)
        {
            await ServeSession(context);
        }
        else if (context.Request.Path.StartsWithSegments(State) && !IsOfOwnPage(context.Request))
        {
            await PlainText.Write(context, StatusCodes.Status403Forbidden, "Grain state can only be requested from the dashboard's own page.\n");
        }
        else if (sessions.IsOpen(context.Request.Cookies[CookieOf(context.Request)]))
        {
            await _pages.Value(context);
        }
        else
        {
            context.Response.Headers.CacheControl = "no-store";
            await PlainText.Write(context, StatusCodes.Status403Forbidden, Refusal, "text/html; charset=utf-8");
        }
    }

    /// <summary>POST starts a session for the token in the headers, if one is needed. DELETE ends the cookie's session.</summary>
    private async Task ServeSession(HttpContext context)
    {
        var cookie = CookieOf(context.Request);
        var isSecure = context.Request.IsHttps || context.Request.Headers.Origin.ToString().StartsWith("https://", StringComparison.Ordinal);
        var options = new CookieOptions { Path = Root, HttpOnly = true, SameSite = SameSiteMode.Strict, Secure = isSecure };
        if (HttpMethods.IsPost(context.Request.Method))
        {
            // A denied request ends any session that a previous user left in this browser.
            if (await calls.RequireAdmin(context, onDenied: End) is not { } call)
            {
                return;
            }

            if (call.Token is { } token)
            {
                context.Response.Cookies.Append(cookie, sessions.Begin(token), options);
            }
        }
        else if (HttpMethods.IsDelete(context.Request.Method))
        {
            End();
        }
        else
        {
            context.Response.Headers.Allow = "POST, DELETE";
            await PlainText.Write(context, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed\n");
            return;
        }

        context.Response.StatusCode = StatusCodes.Status204NoContent;

        void End()
        {
            sessions.End(context.Request.Cookies[cookie] ?? "");
            context.Response.Cookies.Delete(cookie, options);
        }
    }

    // Without TLS a browser does not send Sec-Fetch-Site, so require our own Referer: a foreign page can omit its Referer, but cannot forge this one.
    private static bool IsOfOwnPage(HttpRequest request) =>
        request.Headers.ContainsKey("Sec-Fetch-Site") || (Uri.TryCreate(request.Headers.Referer, UriKind.Absolute, out var page) && page.Authority == request.Host.Value);

    // A browser sends cookies to all ports of a host, so each server on a machine uses its own cookie name.
    private static string CookieOf(HttpRequest request) => $"granary-grains-{request.Host.Port}";

    private static RequestDelegate Pages(IServiceProvider services)
    {
        var pages = new ApplicationBuilder(services);
        pages.UseRouting();
        pages.UseEndpoints(static endpoints => endpoints.MapOrleansDashboard(Root));
        return pages.Build();
    }
}
