using Google.Protobuf;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>Delivers the JSON of a call's responses: in an HTTP response, or as WebSocket messages.</summary>
internal interface IJsonResponder
{
    /// <summary>Sends the response of a unary call.</summary>
    Task Write(ReadOnlyMemory<byte> json);

    /// <summary>Sends one response of a stream immediately.</summary>
    Task WriteResult(IMessage response, CancellationToken cancellationToken);

    /// <summary>Ends the call with an error, which has a different form in a stream.</summary>
    Task WriteError(StatusCode code, string text, bool isInStream);
}
