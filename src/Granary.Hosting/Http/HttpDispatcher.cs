using System.Diagnostics;
using Granary.Api.Calls;
using Granary.Gateway;
using Granary.Gateway.PlainKeys;
using Granary.Hosting.GrpcTransport;
using Granary.Hosting.Health;
using Granary.Hosting.Listening;
using Granary.Hosting.Metrics;
using Granary.Orleans.Client;
using Granary.Settings;
using Granary.WebConsole;
using Grpc.Core;

namespace Granary.Hosting.Http;

/// <summary>Dispatches each request: gRPC by its content type, everything else by its path. A listener serves only the requests that it is meant for.</summary>
internal sealed partial class HttpDispatcher
{
    /// <summary>The released log category, by which operators may filter.</summary>
    public const string LogCategory = "Granary.Hosting.Http.HttpFront";

    private readonly RequestDelegate _grpc;
    private readonly RequestDelegate _metrics;
    private readonly ILogger _logger;
    private readonly ServerOptions _options;
    private readonly HttpAccess _access;
    private readonly HeldHeaders _headers = new();
    private readonly HealthEndpoints _health;
    private readonly RequestDelegate? _gateway;
    private readonly RequestDelegate? _plainKeys;
    private readonly RequestDelegate? _console;
    private readonly RequestDelegate? _orleansClusterId;

    /// <param name="handlers">The handlers of the enabled parts.</param>
    /// <param name="health">Serves the health endpoints.</param>
    /// <param name="options">The server's settings.</param>
    /// <param name="isAuthEnabled">Reports whether authentication is enabled.</param>
    /// <param name="logger">Receives unexpected errors.</param>
    public HttpDispatcher(HttpHandlers handlers, HealthEndpoints health, ServerOptions options, Func<bool> isAuthEnabled, ILogger logger)
    {
        (_grpc, _metrics, _gateway, _plainKeys, _console, _orleansClusterId) = handlers;
        _health = health;
        _options = options;
        _access = new HttpAccess(options, isAuthEnabled);
        _logger = logger;
    }

    public Task Serve(HttpContext context)
    {
        // A client can start and cancel calls faster than they are served. Those calls must not delay others.
        if (context.RequestAborted.IsCancellationRequested)
        {
            return Task.CompletedTask;
        }

        if (!_headers.TryTake(context.Request.Headers, out var taken))
        {
            // A client that does not end the call keeps what belongs to it for some seconds more.
            context.Request.Headers.Clear();
            return PlainText.Write(context, StatusCodes.Status431RequestHeaderFieldsTooLarge, "The combined headers of the requests in progress are too large.\n");
        }

        return taken == 0 ? Send(context) : SendAndRelease(context, taken);
    }

    private async Task SendAndRelease(HttpContext context, long taken)
    {
        try
        {
            await Send(context);
        }
        finally
        {
            _headers.Release(taken);
        }
    }

    private Task Send(HttpContext context)
    {
        var purpose = context.Features.Get<ListenerFeature>()?.Purpose ?? ListenerPurpose.All;
        var isGrpc = CallStatus.IsGrpc(context);
        // A browser can also send gRPC, although it cannot read the response.
        return isGrpc && purpose.HasFlag(ListenerPurpose.Grpc) && !_access.IsCrossOrigin(context.Request) ? _grpc(context) : ServeHttp(context, purpose);
    }

    private async Task ServeHttp(HttpContext context, ListenerPurpose purpose)
    {
        try
        {
            if (!await _access.Serves(context))
            {
                await Find(context.Request.Path.Value!, purpose)(context);
            }
        }
        catch (Exception exception) when (!context.RequestAborted.IsCancellationRequested && exception is not BadHttpRequestException)
        {
            Log.Unexpected(_logger, exception, context.Request.Path, Activity.Current?.TraceId.ToString() ?? context.TraceIdentifier);
            if (context.Response.HasStarted)
            {
                context.Abort();
            }
            else
            {
                context.Response.Clear();
                await GatewayErrors.Write(context.Response, StatusCode.Unknown, CallErrors.InternalError);
            }
        }
    }

    private RequestDelegate Find(string path, ListenerPurpose purpose) =>
        purpose.HasFlag(ListenerPurpose.Http) && GatewayRoutes.Owns(path) && _gateway is not null ? _gateway
        : purpose.HasFlag(ListenerPurpose.Http) && PlainKeysEndpoint.Owns(path) && _plainKeys is not null ? _plainKeys
        : purpose.HasFlag(ListenerPurpose.Http) && path == PlainKeysEndpoint.DocumentPath && _plainKeys is not null ? PlainKeysEndpoint.ServeDocument
        : purpose.HasFlag(ListenerPurpose.Http) && path == "/version" ? VersionEndpoint.Serve
        : purpose.HasFlag(ListenerPurpose.Http) && path == OrleansClusterId.Path && _orleansClusterId is not null ? _orleansClusterId
        : purpose.HasFlag(ListenerPurpose.Http) && ConsoleEndpoint.Owns(path) && _console is not null ? _console
        : purpose.HasFlag(ListenerPurpose.Http) && path == "/" && _console is not null ? ConsoleEndpoint.RedirectBrowser
        : purpose.HasFlag(ListenerPurpose.Http) && path == DebugVarsEndpoint.Path && _options.EnableDebugVars ? DebugVarsEndpoint.Serve
        : !purpose.HasFlag(ListenerPurpose.Monitoring) ? PlainText.NotFound
        : path == MetricsExtensions.Path && (_options.EnableMetrics || !purpose.HasFlag(ListenerPurpose.Http)) ? _metrics
        : _health.Find(path) ?? PlainText.NotFound;

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Error, "{Path} failed unexpectedly; trace {Trace}.")]
        public static partial void Unexpected(ILogger logger, Exception exception, string path, string trace);
    }
}
