using Granary.Gateway;
using Granary.Hosting.GrpcTransport;
using Grpc.Core;
using Microsoft.AspNetCore.Connections.Features;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>A connection feature with the handler of its requests. A connection without it belongs to the default store.</summary>
internal sealed record StoreRoute(RequestDelegate Serve)
{
    /// <summary>Responds with an error and then closes the connection, so that the client's next one is routed again.</summary>
    public static StoreRoute Refusing(StatusCode code, string reason) => new(http =>
    {
        http.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose();
        if (!CallStatus.IsGrpc(http))
        {
            return GatewayErrors.Write(http.Response, code, $"granary: {reason}");
        }

        CallStatus.Write(http, code, $"granary: {reason}");
        return Task.CompletedTask;
    });

    /// <summary>Refuses a request for another store than its connection has. After status 421, a browser opens another.</summary>
    public static Task RefuseMisdirected(HttpContext http)
    {
        const string Reason = "granary: the request's host names another store than its connection has selected. " +
            "A proxy must send that host as the TLS server name, and must not share connections between stores";
        if (!CallStatus.IsGrpc(http))
        {
            return PlainText.Write(http, StatusCodes.Status421MisdirectedRequest, Reason + "\n");
        }

        CallStatus.Write(http, StatusCode.FailedPrecondition, Reason);
        return Task.CompletedTask;
    }
}
