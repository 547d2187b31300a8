using System.Net;
using Granary.Api.Calls;
using Granary.Grains.Responses;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Gateway;

/// <summary>A call that arrived in an HTTP request, whether as gRPC, as JSON or over a WebSocket.</summary>
internal abstract class HttpCall(string method, HttpContext http) : CallContext(method), IPacedCall
{
    // gRPC clients report this HTTP/2 error as Unavailable, and retry even a write.
    private const int RefusedStream = 7;

    public override IPEndPoint? RemoteEndPoint => http.Connection.RemoteIpAddress is { } address ? new IPEndPoint(address, http.Connection.RemotePort) : null;

    public override LongRunningCalls? ConnectionCalls => http.Features.Get<LongRunningCalls>();

    protected HttpContext Http => http;

    public override void HoldUntilEnd(IDisposable held) => http.Response.RegisterForDispose(held);

    public void Pace(FlushBudget flushes, Stall stall)
    {
        http.Features.Set(flushes);
        http.Features.Set(stall);
    }

    public void Abort()
    {
        if (!Deadline.HasSentWrite && http.Features.Get<IHttpResetFeature>() is { } stream)
        {
            stream.Reset(RefusedStream);
        }
        else
        {
            http.Abort();
        }
    }

    /// <summary>Returns the first value of a request header, or null.</summary>
    protected string? Header(string name) => http.Request.Headers[name] is [var first, ..] ? first ?? "" : null;
}
