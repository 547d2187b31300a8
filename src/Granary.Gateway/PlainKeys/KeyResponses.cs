using System.Buffers;
using System.Globalization;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Unicode;
using Google.Protobuf;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Gateway.PlainKeys;

/// <summary>Formats the responses under /kv/.</summary>
internal static class KeyResponses
{
    public const string RevisionHeader = "Granary-Revision";
    public const string ContentTagHeader = "Granary-Content-Tag";

    private static readonly JsonWriterOptions JsonOptions = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    /// <summary>Sets the headers that keep a browser from running a stored value, and a cache from serving an outdated one.</summary>
    public static void Protect(HttpResponse response)
    {
        response.Headers.XContentTypeOptions = "nosniff";
        response.Headers.ContentSecurityPolicy = "sandbox; default-src 'none'; frame-ancestors 'none'";

        // Without TLS, a browser does not say which page embeds a URL, so only the browser can refuse that.
        response.Headers["Cross-Origin-Resource-Policy"] = "same-origin";
        response.Headers.CacheControl = "private, no-cache";
    }

    public static void SetRevision(HttpResponse response, ResponseHeader header) => response.Headers[RevisionHeader] = header.Revision.ToString(CultureInfo.InvariantCulture);

    public static void SetTag(HttpResponse response, EntityTag tag)
    {
        response.Headers.ETag = FormattableString.Invariant($"\"{tag.ModRevision}\"");
        response.Headers[ContentTagHeader] = tag.ToString();
    }

    public static Task Write(HttpContext http, ReadOnlyMemory<byte> body, string type)
    {
        (http.Response.ContentType, http.Response.ContentLength) = (type, body.Length);
        return HttpMethods.IsHead(http.Request.Method) ? Task.CompletedTask : ResponseSender.Write(body, http);
    }

    /// <summary>Responds with an error in the gateway's format, but with the status that an HTTP client expects.</summary>
    public static Task WriteError(HttpContext http, EtcdError error)
    {
        http.Response.StatusCode = StatusOf(error);
        if (http.Response.StatusCode == StatusCodes.Status401Unauthorized)
        {
            http.Response.Headers.WWWAuthenticate = new(["Basic realm=\"Granary\", charset=\"UTF-8\"", "Bearer realm=\"Granary\""]);
        }

        return Write(http, GatewayErrors.Body(error.Code, error.Text), GatewayErrors.JsonType);
    }

    public static ReadOnlyMemory<byte> Json(Action<Utf8JsonWriter> write)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using (var writer = new Utf8JsonWriter(buffer, JsonOptions))
        {
            write(writer);
        }

        buffer.Write("\n"u8);
        return buffer.WrittenMemory;
    }

    /// <summary>Writes a key-value as an object. The key-value of a deletion has only its key and revision.</summary>
    public static void WriteKeyValue(Utf8JsonWriter writer, KeyValue keyValue)
    {
        writer.WriteStartObject();
        WriteBytes(writer, "key", keyValue.Key);
        if (keyValue.Version > 0)
        {
            WriteBytes(writer, "value", keyValue.Value);
        }

        WriteEnd(writer, keyValue);
    }

    /// <summary>Writes the object of <see cref="WriteKeyValue"/> in chunks, and a line break.</summary>
    public static async ValueTask WriteLine(PacedWriter target, KeyValue keyValue)
    {
        using (var writer = new Utf8JsonWriter(target, JsonOptions))
        {
            writer.WriteStartObject();
            await writer.WriteInChunks(target, keyValue.Key.Memory, asBase64: !WriteName(writer, "key", keyValue.Key));
            if (keyValue.Version > 0)
            {
                await writer.WriteInChunks(target, keyValue.Value.Memory, asBase64: !WriteName(writer, "value", keyValue.Value));
            }

            WriteEnd(writer, keyValue);
        }

        target.Write("\n"u8);
    }

    private static void WriteEnd(Utf8JsonWriter writer, KeyValue keyValue)
    {
        if (keyValue.Version > 0)
        {
            writer.WriteNumber("version", keyValue.Version);
            writer.WriteNumber("create_revision", keyValue.CreateRevision);
        }

        writer.WriteNumber("mod_revision", keyValue.ModRevision);
        writer.WriteEndObject();
    }

    private static void WriteBytes(Utf8JsonWriter writer, string name, ByteString bytes)
    {
        if (WriteName(writer, name, bytes))
        {
            writer.WriteStringValue(bytes.Span);
        }
        else
        {
            writer.WriteBase64StringValue(bytes.Span);
        }
    }

    // Returns whether the bytes are text. The name of other bytes says that they are in base64.
    private static bool WriteName(Utf8JsonWriter writer, string name, ByteString bytes)
    {
        var isText = Utf8.IsValid(bytes.Span);
        writer.WritePropertyName(isText ? name : $"{name}_base64");
        return isText;
    }

    private static int StatusOf(EtcdError error) =>
        error == EtcdError.UserEmpty || error == EtcdError.AuthFailed || error == EtcdError.UserWithoutPassword || error == EtcdError.AuthOldRevision ? StatusCodes.Status401Unauthorized
        : error == KeyErrors.MethodNotAllowed ? StatusCodes.Status405MethodNotAllowed
        : error == KeyErrors.PreconditionFailed ? StatusCodes.Status412PreconditionFailed
        : error == EtcdError.Compacted ? StatusCodes.Status410Gone
        : error == EtcdError.RequestTooLarge ? StatusCodes.Status413PayloadTooLarge
        : error == EtcdError.TooManyRequests ? StatusCodes.Status429TooManyRequests
        : error.Code == StatusCode.ResourceExhausted ? StatusCodes.Status507InsufficientStorage
        : HttpStatusOf.Code(error.Code);
}
