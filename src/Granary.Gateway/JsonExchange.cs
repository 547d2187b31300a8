using System.IO.Pipelines;

namespace Granary.Gateway;

/// <summary>The transport of one JSON call: a POST or a WebSocket.</summary>
/// <param name="Http">The request that started the call.</param>
/// <param name="Requests">The JSON of the requests.</param>
/// <param name="Responder">Delivers the responses.</param>
/// <param name="Token">An auth token that did not come in a header, or null.</param>
/// <param name="Aborted">Canceled when the client disconnects.</param>
internal sealed record JsonExchange(HttpContext Http, PipeReader Requests, IJsonResponder Responder, string? Token, CancellationToken Aborted);
