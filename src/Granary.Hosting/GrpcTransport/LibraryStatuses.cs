using Grpc.Core;

namespace Granary.Hosting.GrpcTransport;

/// <summary>
/// Substitutes etcd's status code and message when the gRPC library ends a call before it reaches our services: for an unparsable
/// message, or a health check of an unknown service.
/// </summary>
internal static class LibraryStatuses
{
    // Our services map every exception themselves, so this message means that the failure occurred before them.
    private const string Unmapped = "Exception was thrown by handler.";

    /// <summary>To be called when the call has been served.</summary>
    /// <param name="told">The headers or trailers that hold its status.</param>
    /// <returns>The call's code; null if it has none.</returns>
    public static StatusCode? Translate(IHeaderDictionary told)
    {
        var status = told.GrpcStatus;
        if (status is [CallStatus.Ok])
        {
            return StatusCode.OK;
        }

        var code = int.TryParse(status, out var number) ? (StatusCode?)number : null;
        var message = told.GrpcMessage.ToString();
        if (code == StatusCode.Unknown && message.StartsWith(Unmapped, StringComparison.Ordinal))
        {
            code = StatusCode.Internal;
            told.GrpcStatus = CallStatus.TextOf(StatusCode.Internal);
            told.GrpcMessage = "grpc: error unmarshalling request";
        }
        else if (code == StatusCode.NotFound && message.Length == 0)
        {
            told.GrpcMessage = "unknown service";
        }

        return code;
    }
}
