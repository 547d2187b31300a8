using System.Buffers;
using System.Text.Json;
using Granary.Gateway.Json;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>Formats errors as JSON, with the field names of both generations of etcd's gateway, since clients use either.</summary>
internal static class GatewayErrors
{
    public const string JsonType = "application/json";

    /// <summary>Responds with the HTTP status for a gRPC code, and a body that describes the error.</summary>
    public static Task Write(HttpResponse response, StatusCode code, string text)
    {
        SetHeaders(response, code, text);
        var body = Body(code, text);
        response.ContentLength = body.Length;
        return response.Body.WriteAsync(body, 0, body.Length);
    }

    /// <summary>Sets the status and the headers of a response that starts with an error.</summary>
    public static void SetHeaders(HttpResponse response, StatusCode code, string text)
    {
        response.StatusCode = HttpStatusOf.Code(code);
        response.ContentType = JsonType;
        if (code == StatusCode.Unauthenticated)
        {
            response.Headers.WWWAuthenticate = text;
        }
    }

    /// <summary>The error of a unary call.</summary>
    public static byte[] Body(StatusCode code, string text) => Json(writer =>
    {
        writer.WritePropertyName("error");
        writer.WriteText(text, isInStream: false);
        writer.WriteNumber("code", (int)code);
        writer.WritePropertyName("message");
        writer.WriteText(text, isInStream: false);
    });

    /// <summary>The error that ends a stream.</summary>
    public static byte[] LastLine(StatusCode code, string text)
    {
        var status = HttpStatusOf.Code(code);
        return Json(writer =>
        {
            writer.WriteStartObject("error");
            writer.WriteNumber("grpc_code", (int)code);
            writer.WriteNumber("http_code", status);
            writer.WriteNumber("code", (int)code);
            writer.WritePropertyName("message");
            writer.WriteText(text, isInStream: true);
            writer.WriteString("http_status", Microsoft.AspNetCore.WebUtilities.ReasonPhrases.GetReasonPhrase(status));
            writer.WriteEndObject();
        });
    }

    private static byte[] Json(Action<Utf8JsonWriter> members)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = JsonText.To(buffer))
        {
            writer.WriteStartObject();
            members(writer);
            writer.WriteEndObject();
        }

        return buffer.WrittenSpan.ToArray();
    }
}
