using System.Buffers;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>Delivers a call's responses in an HTTP response, one line for each response of a stream.</summary>
internal sealed class HttpResponder(HttpContext http) : IJsonResponder
{
    public Task Write(ReadOnlyMemory<byte> json)
    {
        SetHeaders();
        http.Response.ContentLength = json.Length;
        return LargeResponses.Write(json, http);
    }

    public async Task WriteResult(ReadOnlyMemory<byte> json, CancellationToken cancellationToken)
    {
        if (!http.Response.HasStarted)
        {
            SetHeaders();
        }

        // One flush per line: some clients treat an HTTP chunk as a line.
        var body = http.Response.BodyWriter;
        body.Write("{\"result\":"u8);
        body.Write(json.Span);
        body.Write("}\n"u8);
        await body.FlushAsync(cancellationToken);
    }

    public Task WriteError(StatusCode code, string text, bool isInStream) =>
        isInStream ? GatewayErrors.WriteLast(http.Response, code, text) : GatewayErrors.Write(http.Response, code, text);

    private void SetHeaders()
    {
        http.Response.ContentType = GatewayErrors.JsonType;
        http.Response.Headers["Grpc-Metadata-Content-Type"] = "application/grpc";
    }
}
