using System.Globalization;
using System.Text;
using Granary.Mvcc.Errors;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Hosting.GrpcTransport;

/// <summary>The status of a gRPC call in its HTTP response.</summary>
internal static class CallStatus
{
    public const string ContentType = "application/grpc";
    public const string Ok = "0";

    public static bool IsGrpc(HttpContext http) =>
        http.Request.ContentType?.StartsWith(ContentType, StringComparison.OrdinalIgnoreCase) is true;

    /// <summary>The collection that holds the status: the headers of a trailers-only response, otherwise the trailers.</summary>
    public static IHeaderDictionary FieldsOf(HttpContext context)
    {
        var response = context.Response;
        return response.HasStarted && response.Headers.GrpcStatus.Count == 0 && context.Features.Get<IHttpResponseTrailersFeature>() is { } end ? end.Trailers : response.Headers;
    }

    /// <summary>Ends a call with an error, without the gRPC library.</summary>
    public static void Write(HttpContext context, StatusCode code, string message)
    {
        if (!context.Response.HasStarted)
        {
            context.Response.ContentType = ContentType;
        }

        var fields = FieldsOf(context);
        fields.GrpcStatus = TextOf(code);
        fields.GrpcMessage = PercentEncode(message);
    }

    /// <summary>Sends the response headers if a write may have been committed. A client may retry a call until it has received headers.</summary>
    public static async Task PreventRetry(EtcdException failure, Func<Task> sendHeaders)
    {
        try
        {
            if (failure.OutcomeUnknown)
            {
                await sendHeaders();
            }
        }
        catch (Exception exception) when (exception is InvalidOperationException or OperationCanceledException or IOException)
        {
            // The headers have already been sent, or the client has disconnected.
        }
    }

    public static string TextOf(StatusCode code) => ((int)code).ToString(CultureInfo.InvariantCulture);

    // Encode only what gRPC requires: Node's clients do not decode an encoded colon.
    private static string PercentEncode(string message)
    {
        var encoded = new StringBuilder(message.Length);
        foreach (var value in Encoding.UTF8.GetBytes(message))
        {
            if (value is >= (byte)' ' and <= (byte)'~' and not (byte)'%')
            {
                encoded.Append((char)value);
            }
            else
            {
                encoded.Append(CultureInfo.InvariantCulture, $"%{value:X2}");
            }
        }

        return encoded.ToString();
    }
}
