using Granary.Server.InCluster;
using Grpc.Core;

namespace Granary.Hosting.GrpcTransport;

/// <summary>Gives the services access to a call's HTTP connection, with fallbacks for calls that have none.</summary>
internal static class CallConnection
{
    /// <summary>The HTTP request of a call, which must not be an <see cref="InClusterCall"/>.</summary>
    public static HttpContext Http(this ServerCallContext call) => call is LeanCall lean ? lean.Request : call.GetHttpContext();

    /// <summary>A feature of the call's HTTP request; null if there is none.</summary>
    public static T? Feature<T>(this ServerCallContext call)
        where T : class => call is InClusterCall ? null : call.Http().Features.Get<T>();

    /// <summary>Disposes of an object when the caller has received its response or has disconnected.</summary>
    public static void HoldUntilEnd(this ServerCallContext call, IDisposable held)
    {
        if (call is InClusterCall direct)
        {
            direct.HoldUntilEnd(held);
        }
        else
        {
            call.Http().Response.RegisterForDispose(held);
        }
    }

    /// <summary>The identifier with which a call without a trace is logged.</summary>
    public static string Identifier(this ServerCallContext call) => call is InClusterCall ? "unknown" : call.Http().TraceIdentifier;
}
