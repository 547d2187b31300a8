using System.Buffers;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>Delivers a call's responses in an HTTP response, one line for each response of a stream.</summary>
internal sealed class HttpResponder(HttpContext http) : IJsonResponder
{
    // Kestrel copies each write, and retains the memory for it.
    private const int ChunkBytes = 64 << 10;

    public async Task Write(ReadOnlyMemory<byte> json)
    {
        SetHeaders();
        http.Response.ContentLength = json.Length;
        for (var at = 0; at < json.Length; at += ChunkBytes)
        {
            var sending = http.Response.Body.WriteAsync(json.Slice(at, Math.Min(ChunkBytes, json.Length - at)), http.RequestAborted).AsTask();
            await LargeResponses.WaitForChunk(sending, http);
            await sending;
        }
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
