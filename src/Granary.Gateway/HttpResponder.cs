using System.Buffers;
using System.Globalization;
using System.Text;
using Google.Protobuf;
using Granary.Gateway.Json;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>Delivers a call's responses in an HTTP response, one line for each response of a stream.</summary>
/// <remarks>
/// Over HTTP/1.1 each line is exactly one chunk, because clients such as etcd3gw parse chunk by chunk. Kestrel would end a chunk with each
/// of its buffers, so this class writes the chunked encoding itself.
/// </remarks>
internal sealed class HttpResponder(HttpContext http) : IJsonResponder
{
    private bool _isChunked;

    public Task Write(ReadOnlyMemory<byte> json)
    {
        SetHeaders();
        http.Response.ContentLength = json.Length;
        return ResponseSender.Write(json, http);
    }

    public Task WriteResult(IMessage response, CancellationToken cancellationToken)
    {
        if (!http.Response.HasStarted)
        {
            SetHeaders();
        }

        return JsonResult.IsSmall(response)
            ? WriteLine(JsonResult.Of(response), cancellationToken)
            : WriteLine(target => JsonResult.Write(target, response), length: null, cancellationToken);
    }

    public Task WriteError(StatusCode code, string text, bool isInStream)
    {
        if (!isInStream)
        {
            return GatewayErrors.Write(http.Response, code, text);
        }

        if (!http.Response.HasStarted)
        {
            GatewayErrors.SetHeaders(http.Response, code, text);
        }

        return WriteLine(GatewayErrors.LastLine(code, text), http.RequestAborted);
    }

    /// <summary>Ends the response, after the call's last message.</summary>
    public async Task Complete()
    {
        if (_isChunked && !http.RequestAborted.IsCancellationRequested)
        {
            await http.Response.BodyWriter.WriteAsync("0\r\n\r\n"u8.ToArray());
        }
    }

    private Task WriteLine(ReadOnlyMemory<byte> json, CancellationToken cancellationToken) =>
        WriteLine(target => target.Copy(json), json.Length, cancellationToken);

    private Task WriteLine(Func<PacedWriter, ValueTask> encode, long? length, CancellationToken cancellationToken)
    {
        if (!http.Response.HasStarted && HttpProtocol.IsHttp11(http.Request.Protocol))
        {
            http.Response.Headers.TransferEncoding = "chunked";
            _isChunked = true;
        }

        return ResponseSender.Write(http, Frame, cancellationToken);

        async ValueTask Frame(PacedWriter target)
        {
            if (_isChunked)
            {
                var lineLength = (length ?? await PacedWriter.Measure(encode)) + 1;
                Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"{lineLength:x}\r\n"), target);
            }

            await encode(target);
            target.Write(_isChunked ? "\n\r\n"u8 : "\n"u8);
        }
    }

    private void SetHeaders()
    {
        http.Response.ContentType = GatewayErrors.JsonType;
        http.Response.Headers["Grpc-Metadata-Content-Type"] = "application/grpc";
    }
}
