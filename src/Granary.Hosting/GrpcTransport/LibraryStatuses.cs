using Grpc.Core;

namespace Granary.Hosting.GrpcTransport;

/// <summary>
/// Substitutes etcd's status code and message when the gRPC library ends a call before it reaches the pipeline: for an unparsable
/// message, or a health check of an unknown service.
/// </summary>
internal static class LibraryStatuses
{
    // The pipeline maps every exception, so this message means that the failure occurred before it.
    private const string Unmapped = "Exception was thrown by handler.";

    /// <summary>Call this after the call has been served.</summary>
    /// <param name="place">The headers or trailers that hold its status.</param>
    /// <returns>The call's code; null if it has none.</returns>
    public static StatusCode? Translate(IHeaderDictionary place)
    {
        var status = place.GrpcStatus;
        if (status is [CallStatus.Ok])
        {
            return StatusCode.OK;
        }

        var code = int.TryParse(status, out var number) ? (StatusCode?)number : null;
        var message = place.GrpcMessage.ToString();
        if (code == StatusCode.Unknown && message.StartsWith(Unmapped, StringComparison.Ordinal))
        {
            code = StatusCode.Internal;
            place.GrpcStatus = CallStatus.TextOf(StatusCode.Internal);
            place.GrpcMessage = "grpc: error unmarshalling request";
        }
        else if (code == StatusCode.NotFound && message.Length == 0)
        {
            place.GrpcMessage = "unknown service";
        }

        return code;
    }
}
