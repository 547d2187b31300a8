using System.IO.Pipelines;
using System.Runtime.ExceptionServices;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Granary.Api.Calls;
using Granary.Gateway.Json;
using Grpc.Core;

namespace Granary.Gateway;

/// <summary>The requests of a JSON call, read from consecutive JSON objects.</summary>
/// <param name="body">The JSON.</param>
/// <param name="type">The type of the requests.</param>
/// <param name="maxBytes">The size limit of a request as a protobuf message.</param>
internal sealed class JsonRequests(PipeReader body, MessageDescriptor type, int maxBytes) : IRequestStream<IMessage>
{
    // Base64 adds a third; field names and white space add an arbitrary amount.
    private readonly JsonObjectReader _objects = new(body, 2 * maxBytes);

    /// <summary>The latest request; an empty one before the first.</summary>
    public IMessage Current { get; private set; } = type.Parser.ParseFrom([]);

    /// <summary>The failure of the connection or of its HTTP framing, if reading has failed for that reason.</summary>
    public ExceptionDispatchInfo? TransportFailure { get; private set; }

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        try
        {
            if (await _objects.Next(cancellationToken) is not { } json)
            {
                return false;
            }

            var request = JsonMessageReader.Read(json, type);
            var size = request.CalculateSize();
            Current = size <= maxBytes ? request : throw new MessageTooLargeException(size);
            return true;
        }
        catch (MalformedJsonException exception)
        {
            throw CallErrors.Of(StatusCode.InvalidArgument, exception.Message);
        }
        catch (MessageTooLargeException exception)
        {
            throw CallErrors.Of(StatusCode.ResourceExhausted, $"grpc: received message larger than max ({exception.SizeBytes} vs. {maxBytes})");
        }
        catch (IOException exception)
        {
            TransportFailure = ExceptionDispatchInfo.Capture(exception);
            throw new CallerDisconnectedException(exception);
        }
    }
}
