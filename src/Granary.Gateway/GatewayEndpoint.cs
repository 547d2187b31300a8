using Granary.Api;
using Granary.Api.Pipeline;
using Grpc.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.AspNetCore.WebSockets;
using Microsoft.Extensions.Options;

namespace Granary.Gateway;

/// <summary>Serves the paths under /v3, by POST or over a WebSocket, and rejects unknown ones.</summary>
internal sealed class GatewayEndpoint
{
    // A streaming body has no minimum, because it may be idle for days.
    private static readonly MinDataRate SlowestBody = new(bytesPerSecond: 240, gracePeriod: TimeSpan.FromSeconds(5));

    private readonly GatewayRoutes _routes;
    private readonly RequestPipeline _pipeline;
    private readonly ApiOptions _options;
    private readonly WebSocketMiddleware _upgrades;

    public GatewayEndpoint(RpcMethods methods, RequestPipeline pipeline, ApiOptions options, ILoggerFactory loggers)
    {
        _routes = new GatewayRoutes(methods.All);
        _pipeline = pipeline;
        _options = options;
        _upgrades = new WebSocketMiddleware(
            http => http.WebSockets.IsWebSocketRequest ? WebSocketCall.Run(http, Call) : Post(http), Options.Create(new WebSocketOptions()), loggers);
    }

    /// <summary>Makes a body that holds one message arrive at a minimum rate.</summary>
    public static void LimitBodyTime(HttpContext http)
    {
        if (!HttpProtocol.IsHttp2(http.Request.Protocol) && http.Features.Get<IHttpMinRequestBodyDataRateFeature>() is { } rate)
        {
            rate.MinDataRate = SlowestBody;
        }
    }

    public Task Serve(HttpContext http) => _upgrades.Invoke(http);

    private async Task Post(HttpContext http)
    {
        var method = _routes.Find(http.Request.Path.Value!);
        if (method is not null && !HttpMethods.IsPost(http.Request.Method))
        {
            await GatewayErrors.Write(http.Response, StatusCode.Unimplemented, "Method Not Allowed");
            return;
        }

        if (method is { Descriptor.IsClientStreaming: false })
        {
            LimitBodyTime(http);
        }

        var responder = new HttpResponder(http);
        await Call(new JsonExchange(http, http.Request.BodyReader, responder, Token: null, http.RequestAborted));
        await responder.Complete();
    }

    private Task Call(JsonExchange exchange) => _routes.Find(exchange.Http.Request.Path.Value!) is { } method
        ? new JsonAdapter(exchange, method, _pipeline, _options.MaxMessageBytes).Run()
        : exchange.Responder.WriteError(StatusCode.NotFound, "Not Found", isInStream: false);
}
