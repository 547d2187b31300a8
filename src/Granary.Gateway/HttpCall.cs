using System.Net;
using Granary.Api.Calls;
using Granary.Api.Services;

namespace Granary.Gateway;

/// <summary>A call that arrived in an HTTP request, whether as gRPC, as JSON or over a WebSocket.</summary>
internal abstract class HttpCall(string method, HttpContext http) : CallContext(method), IPacedCall
{
    public override IPEndPoint? RemoteEndPoint => http.Connection.RemoteIpAddress is { } address ? new IPEndPoint(address, http.Connection.RemotePort) : null;

    public override LongRunningCalls? ConnectionCalls => http.Features.Get<LongRunningCalls>();

    protected HttpContext Http => http;

    public override void HoldUntilEnd(IDisposable held) => http.Response.RegisterForDispose(held);

    public void Pace(Func<int> flushBytes, Action onProgress) => http.Features.Set(new PacingFeature(flushBytes, onProgress));

    /// <summary>Returns the first value of a request header, or null.</summary>
    protected string? Header(string name) => http.Request.Headers[name] is [var first, ..] ? first ?? "" : null;
}
