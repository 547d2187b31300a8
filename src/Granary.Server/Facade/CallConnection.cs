using Granary.Server.Facade.Lean;
using Granary.Server.InCluster;
using Grpc.Core;

namespace Granary.Server.Facade;

/// <summary>What the services want of the connection that a call came by, and what holds where it came by none.</summary>
internal static class CallConnection
{
    /// <summary>The HTTP request of a call that is no <see cref="InClusterCall"/>.</summary>
    public static HttpContext Http(this ServerCallContext call) => call is LeanCall lean ? lean.Request : call.GetHttpContext();

    /// <summary>What somebody has set for the HTTP request of a call; null where there is none.</summary>
    public static T? Feature<T>(this ServerCallContext call)
        where T : class => call is InClusterCall ? null : call.Http().Features.Get<T>();

    /// <summary>Has something disposed when the caller has its answer, or is gone.</summary>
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

    /// <summary>What a line of the log names a call by that has no trace.</summary>
    public static string Identifier(this ServerCallContext call) => call is InClusterCall ? "unknown" : call.Http().TraceIdentifier;
}
