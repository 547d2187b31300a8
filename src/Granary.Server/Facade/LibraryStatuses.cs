using Grpc.Core;

namespace Granary.Server.Facade;

/// <summary>
/// Gives etcd's code and words where the gRPC library ends a call that no service of ours has seen: a message that cannot be parsed,
/// a health check of a service that nobody knows.
/// </summary>
internal static class LibraryStatuses
{
    // Our services map every exception themselves: what the library reports so comes from before them.
    private const string Unmapped = "Exception was thrown by handler.";

    /// <summary>To be called when the call has been served.</summary>
    /// <param name="told">Where its status is.</param>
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
